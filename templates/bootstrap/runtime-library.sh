# Installs libatomic, which Node.js requires. `open_packages`, `open_apt` and `install_rpm` are bootstrap's shared scripts.
if ! has_libatomic; then
  open_packages
  # The step that configures machine_proxy for the host runs later.
  if [ -n {{proxy}} ]; then export http_proxy={{proxy}} https_proxy={{proxy}} no_proxy={{direct}}; fi

  if command -v apt-get >/dev/null 2>&1; then
    open_apt
    apt install -y --no-install-recommends libatomic1 || explain
  else
    if command -v zypper >/dev/null 2>&1; then wanted=libatomic1; fi
    repository=
    install_rpm
  fi
  has_libatomic || { echo 'the package is installed, but libatomic.so.1 is still missing' >&2; exit 1; }
  finish
fi
