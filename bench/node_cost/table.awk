# SPDX-License-Identifier: Apache-2.0
# Prints the table of node_cost.sh, and exits with 1 if a limit is missed. Each line has an operation and its
# instructions for the classic Redlock and this tree. If `against` names a commit, its three fields follow.
BEGIN {
    FS = "\t"
    has_limits = server ~ /^Redis 7\.0\./
    if (has_limits) {
        limit["lock and unlock, a known name"] = 2.7
        limit["lock and unlock, a new name"] = 2.85
        limit["a renewal"] = 1.75
    }
    printf "Instructions per operation on %s%s:\n\n", server, has_limits ? "" : " (only Redis 7.0 has limits)"
    printf "| operation | classic | this tree | × classic |"
    if (against != "") printf " %s, × classic | this tree ÷ %s |", against, against
    printf " limit |\n|---|--:|--:|--:|%s---|\n", against != "" ? "--:|--:|" : ""
}
{
    printf "| %s | %d | %d | %.2f |", $1, $2, $3, $3 / $2
    if (against != "") printf " %.2f | %.2f |", $6 / $5, $3 / $6
    if ($1 in limit) {
        is_met = $3 / $2 <= limit[$1]
        printf " %s: %s", limit[$1], is_met ? "met" : "MISSED"
        if (!is_met) status = 1
    }
    print " |"
}
END { exit status }
