begin proxy
proxy={{proxy}}
if command -v bash >/dev/null 2>&1 && ! timeout 10 bash -c ': >"/dev/tcp/$1/$2"' proxy {{host}} {{port}} 2>/dev/null; then
  echo "machine_proxy $proxy is unreachable from this machine" >&2
  exit 1
fi
# Request a tunnel to Docker Hub, as the engine will. A refusal is only a note, because the proxy may still allow a
# private registry.
hub=registry-1.docker.io:443
ask='exec 3<>"/dev/tcp/$1/$2" && printf "CONNECT $3 HTTP/1.1\r\nHost: $3\r\n\r\n" >&3 && IFS= read -r line <&3 && printf %s "${line%?}"'
if command -v bash >/dev/null 2>&1; then
  answer=$(timeout 15 bash -c "$ask" proxy {{host}} {{port}} "$hub" 2>/dev/null) || :
  case $answer in
    HTTP/*' 200'*) ;;
    *) say note "machine_proxy cannot reach $hub (${answer:-no response}), so pulls from Docker Hub will fail" ;;
  esac
fi
mark proxy
folder /etc/systemd/system/docker.service.d
take {{length}} /etc/systemd/system/docker.service.d/belt-proxy.conf 0644
# The machine's programs and the later package installation use these settings. Other lines are preserved.
[ -f /etc/environment ] || (umask 022 && : >>/etc/environment)
sed -i '/^# belt: machine_proxy$/,+3d' /etc/environment
append /etc/environment '# belt: machine_proxy\nhttp_proxy=%s\nhttps_proxy=%s\nno_proxy=%s\n' "$proxy" "$proxy" {{direct}}
