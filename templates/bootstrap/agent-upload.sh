begin agent
file=$trial/belt-agent.mjs
take {{length}} "$file.gz"
fresh "$file" gunzip -c "$file.gz" || { rm -rf "$trial"; exit 1; }
same "$file" {{sha256}} || { rm -rf "$trial"; echo 'checksum mismatch in the uploaded agent' >&2; exit 1; }
chmod 0644 "$file"
starts agent "$R/opt/belt/node" "$file" version || { rm -rf "$trial"; exit 1; }
mv -f "$file" "$R/opt/belt/belt-agent.mjs"
rm -rf "$trial"
finish
