<?php
define('DB_HOST', 'db');
define('DB_NAME', 'wordpress');
define('DB_USER', 'wordpress');
define('DB_PASSWORD', trim(file_get_contents('/run/secrets/db_password')));
define('WP_CONTENT_DIR', '/var/lib/wordpress/wp-content');
define('WP_DEFAULT_THEME', 'twentytwentythree');
// WordPress would ask for an FTP login to install a plugin, because root owns its own files.
define('FS_METHOD', 'direct');

// The installation runs before the first request, so the site's address comes from each request.
$scheme = ($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '') === 'https' ? 'https' : 'http';
$host = preg_replace('/[^\w.:\[\]-]/', '', $_SERVER['HTTP_HOST'] ?? 'localhost');
define('WP_HOME', "$scheme://$host");
define('WP_SITEURL', WP_HOME);

foreach (['AUTH', 'SECURE_AUTH', 'LOGGED_IN', 'NONCE'] as $scheme) {
    foreach (['KEY', 'SALT'] as $kind) {
        define("{$scheme}_{$kind}", hash_hmac('sha256', "{$scheme}_{$kind}", file_get_contents('/run/secrets/salt')));
    }
}
