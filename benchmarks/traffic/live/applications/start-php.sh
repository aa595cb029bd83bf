#!/bin/bash
# Runs nginx on $PORT before PHP-FPM on $PORT1, with as many children as the argument says.
# Both keep their files in the instance's working directory.
set -eu
programs=(/usr/sbin/php-fpm*)

cat > php-fpm.conf <<END
[global]
error_log = $PWD/php-fpm.log
[www]
listen = 127.0.0.1:$PORT1
pm = static
pm.max_children = $1
END

cat > nginx.conf <<END
daemon off;
pid nginx.pid;
events { worker_connections 4096; }
http {
  access_log off;
  client_body_temp_path temp;
  fastcgi_temp_path temp;
  proxy_temp_path temp;
  scgi_temp_path temp;
  uwsgi_temp_path temp;
  server {
    listen 127.0.0.1:$PORT;
    location / {
      include /etc/nginx/fastcgi_params;
      fastcgi_param SCRIPT_FILENAME "$(dirname "$0")/index.php";
      fastcgi_pass 127.0.0.1:$PORT1;
    }
  }
}
END

"${programs[-1]}" --nodaemonize --allow-to-run-as-root --no-php-ini --fpm-config php-fpm.conf &
exec /usr/sbin/nginx -e stderr -p "$PWD" -c nginx.conf
