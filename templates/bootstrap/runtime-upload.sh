# Installs the runtime from the parts that runtime-part.sh has stored.
archive=$R/opt/belt/node.{{format}}
join_parts() {
  set --
  while [ $# -lt {{parts}} ]; do set -- "$@" "$trial/part.$#"; done
  if [ $# = 1 ]; then mv -f "$1" "$archive"; else fresh "$archive" cat "$@"; fi
}
join_parts || { rm -rf "$trial" "$archive"; exit 1; }
rm -rf "$trial"
same_large "$archive" {{archive_sha256}} || { rm -f "$archive"; echo 'checksum mismatch in the uploaded Node.js' >&2; exit 1; }
unpack_runtime {{sha256}} "$archive" {{size}}
[ -n {{seeds}} ] || rm -f "$archive"
finish
