services:
  access-by-domain:
    labels:
      belt.domain: ${DOMAIN:-}

  access:
    ports:
      - { target: 80, published: "${PORT:-80}", mode: "${PORT_MODE:-ingress}" }
