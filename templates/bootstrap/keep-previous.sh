# Keeps the files of the running agent, all or none.
current=agent
rm -rf "$previous" "$previous.new"
mkdir -p "$previous.new"
for path in $agent_files; do
  [ ! -e "$R/$path" ] || duplicate "$R/$path" "$previous.new/${path##*/}"
done
mv "$previous.new" "$previous"
say kept
