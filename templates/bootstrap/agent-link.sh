begin agent
folder "$R/opt/belt"
[ ! -e "$R/opt/belt/belt-agent.mjs" ] || starts agent "$R/opt/belt/node" {{target}} version
ln -sfn -- {{target}} "$R/opt/belt/belt-agent.mjs"
finish
