#!/bin/sh
# Apache starts only after the installation, because its first visitor could otherwise become the administrator.
set -e
until [ "$(runuser -u www-data -- php /install.php | tee /dev/stderr | tail -n 1)" = installed ]; do sleep 2; done
. /etc/apache2/envvars
exec apache2 -DFOREGROUND
