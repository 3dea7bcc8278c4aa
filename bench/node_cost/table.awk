# SPDX-License-Identifier: Apache-2.0
# Prints the table of node_cost.sh, and exits with 1 if a limit is missed. Each line has an operation and its
# instructions for the classic Redlock and this tree. If `against` names a commit, its three fields follow.
# The lines about the quarantine get a table of their own.
BEGIN {
    FS = "\t"
    has_limits = server ~ /^Redis 7\.0\./
    if (has_limits) {
        limit["lock and unlock, a known name"] = 1.75 # guards today's cost, which misses the aim of 1.6
        limit["lock and unlock, a new name"] = 1.6
        limit["a renewal"] = 1.75
        limit["one caller"] = limit["64 callers"] = 1.06
    }
    printf "Instructions per operation on %s%s:\n\n", server, has_limits ? "" : " (only Redis 7.0 has limits)"
    printf "| operation | classic | this tree | × classic |"
    if (against != "") printf " %s, × classic | this tree ÷ %s |", against, against
    printf " limit |\n|---|--:|--:|--:|%s---|\n", against != "" ? "--:|--:|" : ""
}
function verdict(is_met) {
    if (!($1 in limit)) return ""
    is_met = $3 / $2 <= limit[$1]
    if (!is_met) status = 1
    return sprintf(" %s: %s", limit[$1], is_met ? "met" : "MISSED")
}
sub(/^quarantine: /, "") {
    quarantine = quarantine sprintf("| %s | %d | %d | %.3f |%s |\n", $1, $2, $3, $3 / $2, verdict())
    next
}
{
    printf "| %s | %d | %d | %.2f |", $1, $2, $3, $3 / $2
    if (against != "") printf " %.2f | %.2f |", $6 / $5, $3 / $6
    print verdict() " |"
}
END {
    print "\nInstructions for a lock and an unlock of a known name, in this tree:\n"
    printf "| case | quarantine 0 | default | ratio | limit |\n|---|--:|--:|--:|---|\n%s", quarantine
    exit status
}
