#!/usr/bin/env bash
# The item runner of .ci/full and .ci/search. Source it after steps.sh, and define `items` to print one line for each
# item: PART/ITEM, its time limit in seconds, and its command.

# Sets $queue to the selected items.
fill_queue() {
  local name rest
  queue=()
  while read -r name rest; do
    if selected "$name" "${name%/*}"; then queue+=("$name $rest"); fi
  done < <(items)
}

# Drops the queued items that have passed on this commit, and has run_queued record the others. Uncommitted changes are
# no commit, so such a run neither resumes nor records.
resume_queue() {
  local commit changes item passed rest=()
  commit=$(git -c safe.directory='*' rev-parse HEAD) && changes=$(git -c safe.directory='*' status --porcelain) || return
  [ -z "$changes" ] || { echo 'The working tree has changes, so this run is not recorded.'; return 0; }

  record=${BELT_GATE_DIR:-/var/lib/belt-gate}/$commit
  mkdir -p "$record" && touch "$record/passed.tsv" "$record/failed.tsv" || return
  cp "$record/failed.tsv" "${results:?}/earlier-failures.tsv" || return
  for item in "${queue[@]}"; do
    passed=$(row_of "${item%% *}" "$record/passed.tsv")
    if [ -z "$passed" ]; then rest+=("$item"); else echo "$passed" >>"$results/steps.tsv"; fi
  done
  echo "$((${#queue[@]} - ${#rest[@]})) of ${#queue[@]} items have passed on this commit, according to $record."
  queue=("${rest[@]}")
}

# row_of NAME FILE: prints the last row of a step.
row_of() { awk -F '\t' -v name="$1" '$1 == name { row = $0 } END { printf "%s", row }' "$2"; }

# record_item NAME: keeps the item's row and report beyond this run.
record_item() {
  local name seconds limit status report kept='' outcome=failed
  IFS=$'\t' read -r name seconds limit status report <<<"$(row_of "$1" "$results/steps.tsv")"
  if [ -n "$report" ]; then
    kept=$(mktemp "$record/report-XXXXXX") || return
    [ ! -e "$report" ] || cp "$report" "$kept"
  fi

  # The summary also fails a step for a missing report or an unlisted skip.
  local folder
  folder=$(mktemp -d "$results/item-XXXXXX") || return
  printf '%s\t%s\t%s\t%s\t%s\n' "$name" "$seconds" "$limit" "$status" "$kept" >"$folder/steps.tsv"
  if node scripts/sum-results.ts "$folder" >/dev/null; then outcome=passed; fi
  cat "$folder/steps.tsv" >>"$record/$outcome.tsv"
}

# queued PARTS: whether the queue has an item of these parts, such as 'lab|vm'.
queued() { grep -E "^($1)/" < <(printf '%s\n' "${queue[@]}") >/dev/null; }

# run_queued PARTS: runs the queued items of these parts in turn, except those that another caller has begun.
run_queued() {
  local item name limit command begun
  for item in "${queue[@]}"; do
    read -r name limit command <<<"$item"
    [[ $name =~ ^($1)/ ]] || continue
    # Only one caller can create the folder.
    begun=${results:?}/begun-${name//\//-}
    if ! mkdir "$begun" 2>/dev/null && [ -d "$begun" ]; then continue; fi
    case $name in
      deferred/* | engines/* | large/* | openstack/*) suite "$name" "$limit" bash -c "$command" ;;
      *) step "$name" "$limit" bash -c "$command" ;;
    esac
    [ -z "${record-}" ] || record_item "$name"
  done
}

# Installs what the queued items require, and starts the engine if one of them uses it.
prepare_queued() {
  local packages=() on_engine='deferred|engines|large|lab|installs|vm|bench'
  export BELT_TEST_SHARED_BUILD=${results:?}/build

  queued large && packages+=(docker-registry default-jre-headless jq zip mariadb-server redis-server sqlite3)
  queued vm && packages+=(qemu-system-x86 qemu-utils)
  queued bench && packages+=(docker-registry etcd-server golang-cfssl wireguard-go wireguard-tools wrk time)
  if queued "$on_engine|stress|openstack"; then step packages 1200 .ci/packages "${packages[@]}" || return; fi

  if queued "$on_engine"; then
    start_engine && eval "$(.ci/engine env)" || return
    step tools 900 sh -c '.ci/moto && .ci/compose && .ci/traefik && .ci/minio' || return
    step images 2400 node test/e2e/setup.ts || return
  fi
  if queued lab; then
    step package 600 scripts/install-package.sh "$results/package" || return
    export BELT=$results/package/bin/belt
  fi
  if queued large; then step restic 600 .ci/restic; fi
  return 0
}
