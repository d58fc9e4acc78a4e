# The definitions from probe.sh that act.sh requires, for a shell that gathers no facts.
R=${BELT_ROOT:-}
say() { printf 'belt: %s\n' "$*"; }
