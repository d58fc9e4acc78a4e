begin start
# Earlier releases kept these.
for file in node.gz node.zst seed.mjs; do gone "$R/opt/belt/$file"; done
listen
restart_agent
relay 60
finish
