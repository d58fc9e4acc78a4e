# The proxy for belt.domain. belt sets the variables, and each node's agent writes the routes and certificates.
services:
  traefik:
    image: ${PROXY_IMAGE}
    working_dir: /
    environment:
      TRAEFIK_GLOBAL_CHECKNEWVERSION: "false"
      TRAEFIK_LOG_NOCOLOR: "true"
      TRAEFIK_ENTRYPOINTS_WEB_ADDRESS: :80
      TRAEFIK_ENTRYPOINTS_WEBSECURE_ADDRESS: :443
      # The default ends every upload after a minute.
      TRAEFIK_ENTRYPOINTS_WEBSECURE_TRANSPORT_RESPONDINGTIMEOUTS_READTIMEOUT: 1h
      TRAEFIK_ENTRYPOINTS_WEB_PROXYPROTOCOL_TRUSTEDIPS:
      TRAEFIK_ENTRYPOINTS_WEBSECURE_PROXYPROTOCOL_TRUSTEDIPS:
      TRAEFIK_ENTRYPOINTS_WEBSECURE_FORWARDEDHEADERS_TRUSTEDIPS:
      TRAEFIK_ENTRYPOINTS_WEB_HTTP_SANITIZEPATH:
      TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_SANITIZEPATH:
      TRAEFIK_ENTRYPOINTS_WEB_HTTP_ENCODEQUERYSEMICOLONS:
      TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_ENCODEQUERYSEMICOLONS:
      TRAEFIK_PROVIDERS_FILE_FILENAME: /routes/routes.yml
      TRAEFIK_PROVIDERS_PROVIDERSTHROTTLEDURATION: 200ms
      TRAEFIK_EXPERIMENTAL_LOCALPLUGINS_RESPOND_MODULENAME: belt/respond
    # The name of a service without tasks must fail at once, and not go to a public DNS server.
    dns: [127.0.0.1]
    sysctls:
      net.ipv4.tcp_tw_reuse: 1
    stop_grace_period: 15s
    ports:
      - { target: 80, published: 80, mode: host }
      - { target: 443, published: 443, mode: host }
    volumes:
      - /run/belt-proxy:/routes:ro
    configs:
      - { source: manifest, target: /plugins-local/src/belt/respond/.traefik.yml }
      - { source: plugin, target: /plugins-local/src/belt/respond/respond.go }
    networks: [proxy]
    deploy:
      mode: global
      endpoint_mode: dnsrr
      placement:
        constraints: [node.labels.belt.proxy==true]

networks:
  proxy: { name: belt-proxy, external: true }

configs:
  plugin:
    file: respond.go
  manifest:
    content: |
      displayName: respond
      type: middleware
      import: belt/respond
      summary: Answers with a fixed text
      testData: { text: example }
