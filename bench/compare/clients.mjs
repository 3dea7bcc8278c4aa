// SPDX-License-Identifier: Apache-2.0
// Node.js Redlock clients for compare.py. The first arguments are a folder with node_modules, and a package's
// name in package.json. The rest is as in worker.hpp. docs/internals/benchmarks.md explains the settings.
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

const [folder, name, settings, callersText, uris] = process.argv.slice(2)
const require = createRequire(folder + '/')
const callers = Number(callersText)
const isTuned = settings === 'tuned'
const ttl = 10_000
const retryDelay = 200

function connectionOptions() {
  if (!isTuned) return {}
  if (callers > 1) return { enableAutoPipelining: true }
  // socketTimeout closes the connection to a hung node. Without the offline queue, its requests then fail at once.
  return { enableOfflineQueue: false, socketTimeout: 50, maxRetriesPerRequest: 0 }
}

async function connect(uri) {
  const client = new (require('ioredis').Redis)(uri, connectionOptions())
  client.on('error', () => {})
  await new Promise((resolve) => client.once('ready', resolve))
  return client
}

// Returns a function that waits for a lock.
function lockerOf(clients) {
  const library = require(name)
  if (name === 'redis-semaphore') {
    const tuning = isTuned ? { retryInterval: retryDelay, refreshInterval: 0 } : {}
    const options = { lockTimeout: ttl, acquireTimeout: Infinity, ...tuning }
    return async (resource) => {
      const mutex = new library.RedlockMutex(clients, resource, options)
      await mutex.acquire()
      return mutex
    }
  }
  // Version 5 and its fork keep a minority of keys between their own retries, so a split vote blocks everyone.
  // A call that gives up releases them.
  const locks = new (library.Redlock ?? library.default ?? library)(clients, isTuned ? { retryCount: 0 } : {})
  return async (resource) => {
    for (;;) {
      try {
        return await locks.acquire([resource], ttl)
      } catch (error) {
        if (!['LockError', 'ExecutionError'].includes(error.name)) throw error
        if (isTuned) await sleep(retryDelay * (0.5 + Math.random()))
      }
    }
  }
}

const lock = lockerOf(await Promise.all(uris.split(',').map(connect)))
const unlock = name === 'redlock4' ? (held) => held.unlock() : (held) => held.release()
const now = () => process.hrtime.bigint()
const neverSignalled = new Int32Array(new SharedArrayBuffer(4))

async function cycle(order) {
  for (let asked = now(); asked < order.end; asked = now()) {
    try {
      ++order.begun
      if (order.mode === 'new') {
        await unlock(await lock(`${order.resource}/${order.begun}`))
        continue
      }
      const held = await lock(order.resource)
      const got = now()
      if (order.mode === 'contend') Atomics.wait(neverSignalled, 0, 0, 1) // a timer is too coarse for 1 ms
      const given = now()
      await unlock(held)
      process.stdout.write(`lock ${asked} ${got} ${given} ${now()}\n`)
    } catch {
      ++order.failed
    }
  }
}

console.log(`ready ${require(`./node_modules/${name}/package.json`).version.replace(/^v/, '')}`)
for await (const line of createInterface({ input: process.stdin })) {
  const [mode, lengthMs, resource] = line.split(' ')
  const order = { mode, resource, end: now() + BigInt(lengthMs) * 1_000_000n, begun: 0, failed: 0 }
  if (mode === 'hold') {
    ++order.begun
    await lock(resource)
  } else {
    await Promise.all(Array.from({ length: callers }, () => cycle(order)))
  }
  console.log(`done ${order.begun - order.failed} ${order.failed} ${now()}`)
}
process.exit(0)
