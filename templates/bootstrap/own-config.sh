# Prints three versions of daemon.json: the current one, the one before belt's first change, and the one that belt
# wrote. Each is one line of base64, which is empty if the file is missing.
for file in /etc/docker/daemon.json /var/lib/belt/daemon.json.before /var/lib/belt/daemon.json.ours; do
  printf '%s\n' "$(base64 -w0 <"$file" 2>/dev/null)"
done
