ARG BASE=debian:stable-slim
FROM ${BASE}
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      apache2 ca-certificates curl libapache2-mod-php php-cli wordpress wordpress-theme-twentytwentythree \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb \
 && a2enmod rewrite
COPY site.conf /etc/apache2/sites-available/000-default.conf
COPY config.php /etc/wordpress/config-default.php
COPY install.php start.sh /
STOPSIGNAL SIGWINCH
ENTRYPOINT ["sh", "/start.sh"]
