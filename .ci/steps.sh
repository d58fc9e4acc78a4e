#!/usr/bin/env bash
# The step runner of .ci/run and .ci/full. Source it in the repository's root.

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
  results=$(mktemp -d /tmp/belt-ci.XXXXXX) && chmod 1777 "$results" && : >"$results/steps.tsv" || exit 1
  export CI=true
  trap finish EXIT
  trap 'exit 130' INT TERM
}

finish() {
  local status=$?
  # An engine that was already running belongs to someone else.
  [ -z "${owns_engine-}" ] || .ci/engine stop >/dev/null 2>&1
  bin/node scripts/sum-results.ts "$results" "$SECONDS" || status=1
  rm -rf "$results"
  exit "$status"
}

# step NAME SECONDS COMMAND...: runs a command and records its duration. The limit only catches hangs, so set it for a
# machine that is twice as slow as yours.
step() {
  local name=$1 limit=$2 start=$SECONDS status=0 outcome='done'
  shift 2
  echo "=== $name"
  timeout --kill-after=20 "$limit" "$@" </dev/null || status=$?
  case $status in 0) ;; 124) outcome='FAILED (timed out)' ;; *) outcome="FAILED (exit $status)" ;; esac
  echo "=== $name: $outcome after $((SECONDS - start)) s"
  printf '%s\t%s\t%s\t%s\t%s\n' "$name" "$((SECONDS - start))" "$limit" "$status" "${BELT_TEST_RESULTS-}" >>"$results/steps.tsv"
  return "$status"
}

# suite NAME SECONDS COMMAND...: a step that must write a Vitest report.
suite() { BELT_TEST_RESULTS=$results/${1//\//-}.json step "$@"; }

# Sets $kept, the folder with the results of this commit. Uncommitted changes leave it empty, and nothing is kept.
open_kept() {
  local commit changes
  kept=''
  if ! commit=$(git rev-parse HEAD) || ! changes=$(git status --porcelain) || [ -n "$changes" ]; then
    echo 'The working tree is not a clean commit, so this run neither resumes nor keeps its results.' >&2
    return 0
  fi
  kept=${BELT_CI_HOME:-${XDG_STATE_HOME:-$HOME/.local/state}/belt-ci}/$commit
  mkdir -p "$kept" && echo "Results are kept in $kept"
}

# resumed NAME: whether the item has passed on this commit. If so, its result joins the summary.
resumed() {
  [ -n "$kept" ] && [ -e "$kept/$1/passed" ] || return 1
  echo "=== $1: passed in an earlier run"
  cat "$kept/$1/steps.tsv" >>"$results/steps.tsv"
}

# keep step|suite NAME SECONDS COMMAND...: runs an item, and keeps its output, report and verdict.
keep() {
  local folder=$kept/$2
  [ -n "$kept" ] || { "$@"; return; }
  rm -rf "$folder" && mkdir -p "$folder" || exit 1

  # Unlike a pipeline, this does not wait for a daemon that has inherited the output.
  results=$folder "$@" > >(tee "$folder/output.log") 2>&1
  cat "$folder/steps.tsv" >>"$results/steps.tsv"
  # The summary also fails an item that exits with 0, if it has skipped tests or has no report.
  bin/node scripts/sum-results.ts "$folder" >"$folder/summary.txt" && : >"$folder/passed"
}

start_engine() {
  .ci/engine status || owns_engine=1
  step engine 600 .ci/engine start
}
