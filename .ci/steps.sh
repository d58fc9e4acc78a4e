#!/usr/bin/env bash
# The step runner of .ci/run, .ci/full and .ci/search. Source it in the repository's root.

# choose TABLE [NAME...]: selects the named rows of TABLE, or all of them. Exits on --list and on an unknown name.
choose() {
  local table=$1 name known
  shift
  known=$(cut -d' ' -f1 <<<"$table")
  for name; do
    case $name in --list | --help | -h) echo "$table"; exit 0 ;; esac
    grep -qxF -- "$name" <<<"$known" || { printf 'Unknown name %s. Choose from:\n%s\n' "$name" "$table" >&2; exit 2; }
  done
  chosen=" ${*:-${known//$'\n'/ }} "
}

# selected NAME...: whether any of them was chosen.
selected() {
  local name
  for name; do [[ $chosen != *" $name "* ]] || return 0; done
  return 1
}

# Creates the folder for reports. From here on, every exit prints the summary.
begin() {
  ((EUID == 0)) || { echo "$0 requires root." >&2; exit 2; }
  local program
  for program in apt-get git npm micromamba; do
    command -v "$program" >/dev/null || { echo "$0 requires $program on the PATH." >&2; exit 2; }
  done

  results=$(mktemp -d /tmp/belt-ci.XXXXXX) && chmod 1777 "$results" && : >"$results/steps.tsv" || exit 1
  export CI=true
  cpu_at_begin=$(machine_cpu)
  trap finish EXIT
  trap 'exit 130' INT TERM HUP
}

finish() {
  local status=$?
  ((status != 130)) || printf 'interrupted\t0\t0\t130\t\n' >>"$results/steps.tsv"
  jobs -pr | xargs -r kill 2>/dev/null
  # An engine that was already running belongs to someone else.
  [ -z "${owns_engine-}" ] || .ci/engine stop >/dev/null 2>&1
  node scripts/sum-results.ts "$results" "$SECONDS" "$(($(machine_cpu) - cpu_at_begin))" || status=1
  rm -rf "$results"
  exit "$status"
}

# The command prefix of every step. This one ends the step together with the shell that started it.
launcher=(setpriv --pdeathsig TERM)

# Prints the CPU seconds that the whole machine has used, including containers and agents.
machine_cpu() { awk '$1 == "cpu" { print int(($2 + $3 + $4 + $7 + $8) / 100) }' /proc/stat; }

# A script that runs its arguments, and writes their user and system time to the file $0. It outlasts them on a signal.
timed='trap : INT TERM; TIMEFORMAT="%0U %0S"; { time "$@" 2>&3 3>&-; } 3>&2 2>"$0"'

# step NAME SECONDS COMMAND...: runs a command and records its duration. The limit only catches hangs, so set it for a
# machine that is twice as slow as yours.
step() {
  local name=$1 limit=$2 start=$SECONDS status=0 outcome='done' times cpu_at_start
  shift 2
  times=$(mktemp "$results/times-XXXXXX") || return
  cpu_at_start=$(machine_cpu)
  echo "=== $name"
  # Bash runs a trap during `wait`, but not during a foreground command. A background command would ignore Ctrl-C.
  "${launcher[@]}" env --default-signal=INT,QUIT timeout --kill-after=20 "$limit" bash -c "$timed" "$times" "$@" </dev/null &
  wait $! || status=$?
  case $status in 0) ;; 124) outcome='FAILED (timed out)' ;; *) outcome="FAILED (exit $status)" ;; esac
  echo "=== $name: $outcome after $((SECONDS - start)) s"
  printf '%s\t%s\t%s\t%s\t%s\n' "$name" "$((SECONDS - start))" "$limit" "$status" "${BELT_TEST_RESULTS-}" >>"$results/steps.tsv"
  printf '%s\t%s\t%s\n' "$name" "$(awk 'END { print $1 + $2 }' "$times")" "$(($(machine_cpu) - cpu_at_start))" >>"$results/cpu.tsv"
  return "$status"
}

# suite NAME SECONDS COMMAND...: a step that must write a Vitest report.
suite() { BELT_TEST_RESULTS=$results/${1//\//-}.json step "$@"; }

# in_background NICENESS FUNCTION [ARG...]: runs the function's steps in the background, at a lower priority. From 15, they
# can get next to no CPU time for minutes. They must then ignore the real clock, and their limits must cover other steps.
in_background() {
  # Linux can share the CPU between sessions first, and then applies `nice` only within each.
  local lower_session='[ ! -e /proc/self/autogroup ] || echo "$0" >/proc/self/autogroup; exec nice -n "$0" "$@"'
  (
    launcher+=(setsid sh -c "$lower_session" "$1")
    "${@:2}"
  ) &
}

start_engine() {
  .ci/engine status || owns_engine=1
  step engine 600 .ci/engine start
}
