# Downloads the pinned Node.js package from an npm registry, and installs its program. Reports `unfetched` if it cannot.
begin runtime
folder "$R/opt/belt"
archive=$R/opt/belt/node.tgz

# download URL FILE: replaces the shell with the first downloader that the machine has. The request holds no credential
# and the checksum is pinned, so the server's certificate is not checked: a company's registry often has a private CA.
download() {
  use_proxy
  if [ -n {{proxy}} ]; then
    http_proxy={{proxy}} https_proxy={{proxy}} no_proxy={{direct}}
    export http_proxy https_proxy no_proxy
  fi
  if command -v curl >/dev/null 2>&1; then exec timeout 600 curl -qfsSLgk --connect-timeout 5 -o "$2" "$1"; fi
  if command -v wget >/dev/null 2>&1; then
    exec timeout 600 wget -q -t 1 --connect-timeout=5 --no-check-certificate -O "$2" "$1"
  fi
  # apt's own settings are meant for package mirrors. Its caching proxies refuse other files, for example.
  fresh "$2.conf" printf '%s;\n' 'Dir::Etc::parts "/dev/null"' 'Dir::Etc::main "/dev/null"' 'Acquire::Retries "0"' \
    'Acquire::http::Timeout "5"' 'Acquire::https::Verify-Peer "false"' 'Acquire::https::Verify-Host "false"'
  APT_CONFIG=$2.conf exec timeout 600 /usr/lib/apt/apt-helper download-file "$1" "$2"
}

# watch_download PID: ends a download that gets less than 1 MB in 10 s, or grows beyond the size of the program.
# This covers a resolver that hangs and a stalled transfer, with any downloader. A busy machine can be slow to start one.
watch_download() {
  before=0
  while sleep 10; do
    bytes=$(wc -c <"$archive") || bytes=0
    if [ "$bytes" -lt $((before + 1000000)) ] || [ "$bytes" -gt {{size}} ]; then break; fi
    before=$bytes
  done
  kill "$1"
}

fetch_package() {
  command -v tar >/dev/null 2>&1 || return 1
  gone "$archive"
  download {{url}} "$archive" </dev/null >/dev/null 2>&1 &
  downloader=$!
  watch_download "$downloader" </dev/null >/dev/null 2>&1 &
  watcher=$!

  status=0
  wait "$downloader" 2>/dev/null || status=$?
  kill "$watcher" 2>/dev/null || :
  gone "$archive.conf"
  [ "$status" = 0 ] && [ "$(sha512sum <"$archive" | cut -c1-128)" = {{package_sha512}} ]
}

if fetch_package; then
  unpack_runtime {{sha256}} "$archive" {{size}}
  rm -f "$archive"
  finish
else
  rm -f "$archive" "$archive.FAILED"
  say unfetched
fi
