<?php
// Installs WordPress unless the database has it. WordPress exits with 0 after an error, so the last line is the result.
define('WP_INSTALLING', true);
$_SERVER['HTTP_HOST'] = 'localhost';
$_SERVER['REQUEST_URI'] = '/';

// The installation sends no mail.
function wp_new_blog_notification() {}

require '/usr/share/wordpress/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

if (!is_blog_installed()) {
    $password = trim(file_get_contents('/run/secrets/admin_password'));
    wp_install(getenv('TITLE'), 'admin', getenv('ADMIN_EMAIL'), true, '', wp_slash($password));
}
echo "\ninstalled\n";
