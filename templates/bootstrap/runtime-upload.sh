begin runtime
folder "$R/opt/belt"
archive=$R/opt/belt/node.{{format}}
take {{length}} "$archive"
same_large "$archive" {{archive_sha256}} || { rm -f "$archive"; echo 'checksum mismatch in the uploaded Node.js' >&2; exit 1; }
unpack_runtime {{sha256}} "$archive" {{size}}
[ -n {{seeds}} ] || rm -f "$archive"
finish
