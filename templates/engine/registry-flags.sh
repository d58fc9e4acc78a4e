# shellcheck shell=sh
# Prints "registries closed" if flags of the running dockerd list insecure registries, but no loopback address.
engine_pid=$(systemctl show -p MainPID --value docker 2>/dev/null)
if [ -r "/proc/${engine_pid:-0}/cmdline" ]; then
  case $(tr '\0' ' ' <"/proc/$engine_pid/cmdline") in
    *--insecure-registry?127.0.0.0/8* | *--insecure-registry?127.0.0.1:2374* | *--insecure-registry?0.0.0.0/0*) ;;
    *--insecure-registry*) echo 'registries closed' ;;
  esac
fi
