// SPDX-License-Identifier: Apache-2.0
// Node.js Redlock clients for compare.py. The first argument is the package's name; the other arguments and
// the output are as in worker.hpp. A node may take 50 ms, as with the C++ library, and a waiter never gives
// up. Everything else keeps the package's defaults.
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

const require = createRequire(process.cwd() + '/')
const [name, mode, seconds, resource, uris] = process.argv.slice(2)
const Redis = require('ioredis').default ?? require('ioredis')
const clients = uris.split(',').map((uri) => {
  const client = new Redis(uri, { commandTimeout: 50, maxRetriesPerRequest: 0, connectTimeout: 50 })
  client.on('error', () => {})
  return client
})

const now = () => process.hrtime.bigint()
const ttl = 10_000

function lockWith(name) {
  if (name === 'redlock') {
    const Redlock = require('redlock')
    const locks = new (Redlock.default ?? Redlock)(clients, { retryCount: -1 })
    locks.on?.('clientError', () => {})
    return async (resource) => {
      const lock = await locks.lock(resource, ttl)
      return () => lock.unlock()
    }
  }
  const { RedlockMutex } = require('redis-semaphore')
  return async (resource) => {
    const mutex = new RedlockMutex(clients, resource, { lockTimeout: ttl, acquireTimeout: 1e9 })
    await mutex.acquire()
    return () => mutex.release()
  }
}

const lock = lockWith(name)
const warmUp = await lock(`${resource}/warm-up/${now()}`)
await warmUp()
console.log(`ready ${name} (Node.js) ${require(`${name}/package.json`).version}`)
await new Promise((resolve) => createInterface({ input: process.stdin }).once('line', resolve))

if (mode === 'hold') {
  await lock(resource)
  console.log(String(now()))
  await sleep(600_000)
}

const end = now() + BigInt(seconds) * 1_000_000_000n
const all = []
while (now() < end) {
  try {
    const asked = now()
    const unlock = await lock(resource)
    const got = now()
    if (mode !== 'alone') await sleep(1)
    const given = now()
    await unlock()
    all.push(`${asked} ${got} ${given} ${now()}`)
  } catch (error) {
    console.error(String(error))
  }
}
process.stdout.write(all.join('\n') + '\n', () => process.exit(0))
