# Pipes the CA certificate and key from stdin to the agent, which stores them.
r=${BELT_ROOT:-}
head -c {{length}} | "$r/opt/belt/node" "$r/opt/belt/belt-agent.mjs" install-ca --root "${r:-/}" && printf 'belt: taken\n' || exit 1
