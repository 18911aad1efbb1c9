#!/bin/sh
# timed.sh GOAL NAME COMMAND...
# Runs a command and says how long it took, with a warning if that is over GOAL, which is minutes or `none`.
# The exit status is that of the command: a busy machine fails no run.
set -u
goal=$1
name=$2
shift 2

start=$(date +%s)
"$@"
status=$?
seconds=$(($(date +%s) - start))

[ "$status" -eq 0 ] && outcome=passed || outcome=FAILED
echo "$name $outcome in $((seconds / 60)) min $((seconds % 60)) s."
if [ "$goal" != none ] && [ "$seconds" -gt $((goal * 60)) ]; then
    echo "Warning: that is over its goal of $goal min on two cores. See \"Tests\" in CONTRIBUTING.md."
fi
exit "$status"
