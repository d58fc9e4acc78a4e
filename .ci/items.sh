#!/usr/bin/env bash
# The item runner of .ci/full and .ci/search. Source it after steps.sh, and define `items` to print one line for each
# item: PART/ITEM, its time limit in seconds, and its command.

kept=''

# Sets $kept, the folder with the results of this code. Uncommitted changes leave it empty, and nothing is kept.
open_kept() {
  local key changes
  if ! changes=$(git status --porcelain) || [ -n "$changes" ]; then
    echo 'The working tree is not a clean commit, so this run neither resumes nor keeps its results.' >&2
    return 0
  fi
  kept_commit=$(git rev-parse HEAD)
  key=$(bin/node scripts/gate-key.ts) || return
  kept=${BELT_CI_HOME:-${XDG_STATE_HOME:-$HOME/.local/state}/belt-ci}/$key
  mkdir -p "$kept" && echo "Results are kept in $kept"
}

# resumed NAME: whether the item has passed on this code. If so, its result joins the summary.
resumed() {
  [ -n "$kept" ] && [ -e "$kept/$1/passed" ] || return 1
  echo "=== $1: passed in an earlier run"
  cat "$kept/$1/steps.tsv" >>"${results:?}/steps.tsv"
}

# Whether the working tree still has the code that $kept is for. A run takes hours.
has_same_code() {
  if [ -z "$(git status --porcelain)" ]; then
    [ "$(git rev-parse HEAD)" != "$kept_commit" ] || return 0
    [ "$(bin/node scripts/gate-key.ts)" != "${kept##*/}" ] || return 0
  fi
  echo 'The working tree has changed during this run, so this result is not kept.' >&2
  return 1
}

# keep step|suite NAME SECONDS COMMAND...: runs an item, and keeps its output, report and verdict.
keep() {
  local folder=$kept/$2
  if [ -z "$kept" ] || ! has_same_code; then "$@"; return; fi
  rm -rf "$folder" && mkdir -p "$folder" || exit 1

  # Unlike a pipeline, this does not wait for a daemon that has inherited the output.
  item_results=$folder "$@" > >(tee "$folder/output.log") 2>&1
  cat "$folder/steps.tsv" >>"$results/steps.tsv"
  # The summary also fails an item that exits with 0, if it has skipped tests or has no report.
  bin/node scripts/sum-results.ts "$folder" >"$folder/summary.txt" && has_same_code && : >"$folder/passed"
}

# Sets $queue to the selected items, without those that have passed unless $fresh is set.
fill_queue() {
  local name rest
  queue=()
  while read -r name rest; do
    selected "$name" "${name%/*}" || continue
    if [ -n "${fresh-}" ] || ! resumed "$name"; then queue+=("$name $rest"); fi
  done < <(items)
}

# queued PARTS: whether the queue has an item of these parts, such as 'lab|vm'.
queued() { grep -E "^($1)/" < <(printf '%s\n' "${queue[@]}") >/dev/null; }

# run_queued PARTS: runs the queued items of these parts in turn.
run_queued() {
  local item name limit command
  for item in "${queue[@]}"; do
    read -r name limit command <<<"$item"
    [[ $name =~ ^($1)/ ]] || continue
    case $name in
      deferred/* | large/* | openstack/*) keep suite "$name" "$limit" bash -c "$command" ;;
      *) keep step "$name" "$limit" bash -c "$command" ;;
    esac
  done
}

# Starts the engine, and provides the programs and images of the tests that use it.
prepare_engine() {
  start_engine && eval "$(.ci/engine env)" || return
  step tools 900 sh -c '.ci/moto && .ci/compose && .ci/traefik && .ci/minio' || return
  step images 2400 bin/node test/e2e/setup.ts
}
