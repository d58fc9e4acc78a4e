name: wordpress

x-build-args: &build-args
  BASE: ${BASE:-debian:stable-slim}

services:
  wordpress:
    # With DOMAIN in .env, the site has HTTPS at that name. Otherwise it publishes a port.
    extends: { file: access.yaml, service: "access${DOMAIN:+-by-domain}" }
    build:
      context: wordpress
      args: *build-args
    environment:
      TITLE: ${TITLE:-My site}
      ADMIN_EMAIL: ${ADMIN_EMAIL:-admin@example.com}
    secrets: [admin_password, db_password, salt]
    depends_on: [db]
    volumes:
      - content:/var/lib/wordpress/wp-content
    healthcheck:
      test: [CMD, curl, --fail, --silent, --show-error, --output, /dev/null, "http://localhost/"]
      interval: 5s
      start_period: 2m

  db:
    build:
      context: mariadb
      args: *build-args
    secrets: [db_password]
    volumes:
      - db:/var/lib/mysql
    labels:
      belt.backup.dump: mariadb-dump --single-transaction --result-file=/var/lib/mysql/wordpress.sql wordpress
    stop_grace_period: 1m
    deploy:
      endpoint_mode: dnsrr
    healthcheck:
      test: [CMD, mariadb-admin, ping]
      interval: 5s
      start_period: 2m

volumes:
  content:
  db:

secrets:
  admin_password:
    file: secrets/admin_password
  db_password:
    file: secrets/db_password
  salt:
    file: secrets/salt
