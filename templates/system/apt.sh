# Prepares apt for a non-interactive installation.
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l
# Finish any interrupted installation, which would block new ones. If a package manager is still running, apt waits.
dpkg --force-confold --configure -a >/dev/null 2>&1 </dev/null || :
