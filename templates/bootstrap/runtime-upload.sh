begin runtime
folder "$R/opt/belt"
archive=$R/opt/belt/node.{{format}}
take {{length}} "$archive"
same "$archive" {{archive_sha256}} || { echo 'checksum mismatch in the uploaded Node.js' >&2; exit 1; }
unpack_runtime {{sha256}} "$archive"
finish
