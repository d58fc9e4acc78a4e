# Deploy this project with `belt monitor`, which creates the secrets and the exporter's image and sets the variables.
name: monitoring

# Metrics and silences do not keep a service on its node. If the node fails, alerting resumes on another one.
x-deploy: &deploy
  endpoint_mode: dnsrr
  labels:
    belt.data: disposable
  placement:
    constraints: ["${MONITOR_PLACEMENT:-node.platform.os==linux}"]

services:
  # The image holds only belt's exporter. It runs on the Node.js that belt installed on the node.
  exporter:
    image: ${MONITOR_EXPORTER_IMAGE:?deploy this project with belt monitor}
    read_only: true
    volumes:
      - /opt/belt/node:/node:ro
      - /usr:/usr:ro
    secrets: [credentials, token]
    deploy: *deploy

  prometheus:
    image: prom/prometheus:v3.5.0
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
      - --storage.tsdb.retention.size=2GB
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    secrets: [token]
    deploy: *deploy

  alertmanager:
    image: prom/alertmanager:v0.28.1
    command:
      - --config.file=/run/secrets/alertmanager
      - --storage.path=/alertmanager
      - --cluster.listen-address=
    volumes:
      - alertmanager:/alertmanager
    secrets: [alertmanager]
    deploy: *deploy

  # Its login is plain HTTP, so no port is published. Use `belt service forward monitoring_grafana 3000`.
  grafana:
    image: grafana/grafana:12.1.0
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/grafana_password
      GF_AUTH_ANONYMOUS_ENABLED: "false"
      GF_USERS_ALLOW_SIGN_UP: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/belt.json
    volumes:
      - ./grafana/datasources.yml:/etc/grafana/provisioning/datasources/belt.yml:ro
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/belt.yml:ro
      - ./grafana/belt.json:/etc/grafana/dashboards/belt.json:ro
    secrets: [grafana_password]
    deploy: *deploy

volumes:
  prometheus:
  alertmanager:

secrets:
  credentials:
    external: true
    name: ${MONITOR_SECRET_CREDENTIALS}
  token:
    external: true
    name: ${MONITOR_SECRET_TOKEN}
  alertmanager:
    external: true
    name: ${MONITOR_SECRET_ALERTMANAGER}
  grafana_password:
    external: true
    name: ${MONITOR_SECRET_GRAFANA_PASSWORD}
