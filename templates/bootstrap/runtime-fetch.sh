begin runtime
folder "$R/opt/belt"
archive=$R/opt/belt/node.{{format}}
# fetch HOST:PORT PATH FILE, with what the machine has: curl, wget, or bash's own sockets. A neighbour whose firewall keeps silent is not waited for.
fetch() (
  # A neighbour is not reached through the host's proxy.
  export no_proxy="${1%:*}"
  if command -v curl >/dev/null 2>&1; then curl -fsS --connect-timeout 5 --max-time 600 -o "$3" "http://$1/$2"
  elif command -v wget >/dev/null 2>&1; then wget -q -t 1 -T 600 --connect-timeout=5 -O "$3" "http://$1/$2"
  elif command -v bash >/dev/null 2>&1; then
    timeout 5 bash -c ': <>"/dev/tcp/${1%:*}/${1##*:}"' try "$1" && timeout 600 bash -c '
    exec 9<>"/dev/tcp/${1%:*}/${1##*:}" && printf "GET /%s HTTP/1.0\r\n\r\n" "$2" >&9
    IFS= read -r status <&9; case $status in *" 200 "*) ;; *) exit 1 ;; esac
    while IFS= read -r line <&9; do [ "${#line}" -gt 1 ] || break; done
    cat <&9 >"$3"' fetch "$@"
  else return 1; fi
)
gone "$archive"
if fetch {{seed}} {{path}} "$archive" && same_large "$archive" {{archive_sha256}}; then
  unpack_runtime {{sha256}} "$archive" {{size}}
  rm -f "$archive"
  finish
else
  rm -f "$archive"
  say unfetched
fi
