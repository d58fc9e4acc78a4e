# Prints each package of the engine that has a security update, where belt has turned off its unattended upgrades.
# Reads the package lists that the machine has, and changes nothing.
[ -e /etc/apt/apt.conf.d/52belt-engine ] || exit 0
offers=$(LC_ALL=C apt-cache madison docker.io containerd runc) || exit 1
printf '%s\n' "$offers" | while read -r package _ offered _ source; do
  case $source in *-security*) ;; *) continue ;; esac
  installed=$(dpkg-query -W -f='${Version}' "$package" 2>/dev/null)
  if [ -n "$installed" ] && dpkg --compare-versions "$offered" gt "$installed"; then echo "security $package $offered"; fi
done
exit 0
