# stage_layer SHA256 KB: puts the layer on stdin into the image store, before the agent is a manager and accepts uploads.
stage_layer() {
  umask 077
  store=${BELT_ROOT:-}/var/lib/belt/images
  mkdir -p "$store" || exit 1
  # The agent keeps 1 GB free too.
  require_space $(($2 + 1048576)) "$store"
  partial=$store/partial-$$
  trap 'rm -f "$partial"' EXIT
  ready
  cat >"$partial" || exit 1
  [ "$(sha256sum <"$partial" | cut -c 1-64)" = "$1" ] || fail 'checksum mismatch'
  sync "$partial" && mv -f "$partial" "$store/$1"
}
