// The files with which a release runs the host's Apache and mod_php, apart from the host's own sites.
export const APACHE_LAUNCHER = '.waiter/apache.sh'

const LAUNCHER = String.raw`# Usage: apache.sh [DIRECTORY [INDEX]], or apache.sh --check
set -e
apache=$(PATH=$PATH:/usr/sbin; command -v apache2) || true
export APACHE_MODULES="@{APACHE_MODULES:-/usr/lib/apache2/modules}"
for php in "$APACHE_MODULES"/libphp*.so; do :; done
if [ -z "$apache" ] || [ ! -f "$php" ]; then
  echo 'This host lacks Apache with mod_php. On Debian or Ubuntu, run there:' >&2
  echo '  apt-get install --no-install-recommends apache2-bin libapache2-mod-php' >&2
  exit 127
fi

# Apache's workers cannot be root, and no other user can reach the files of root's service.
confine=
if [ "$(id -u)" = 0 ]; then
  confine='unshare --map-user=65534 --map-group=65534'
  if ! $confine true; then
    echo 'Apache does not run as root. Name another user in waiter-app.yaml, such as: run-as-user: www-data' >&2
    exit 1
  fi
  echo "The service runs as root, so PHP can change root's files. To prevent that, set run-as-user." >&2
fi

if [ "$1" = --check ]; then
  loaded=$(php -m 2>/dev/null) || exit 0
  while read -r extension package pattern; do
    if ! echo "$loaded" | grep -qix "$extension" && grep -rqE --include='*.php' --exclude-dir=vendor "$pattern" .; then
      echo "The code mentions PHP's extension $extension, which this host lacks. If it is needed: apt-get install $package"
    fi
  done <<'END'
mbstring php-mbstring \bmb_[a-z_]+\(
pdo_sqlite php-sqlite3 sqlite:|SQLite3\(
mysqli php-mysql mysql:|\bmysqli
pgsql php-pgsql pgsql:|\bpg_connect\(
gd php-gd \bimagecreate
dom php-xml DOMDocument|simplexml_
curl php-curl \bcurl_init\(
zip php-zip ZipArchive
END
  exit 0
fi

APACHE_FILES=$(cd "$(dirname "$0")" && pwd -P)
APACHE_ROOT=$(cd "@{1:-.}" && pwd -P)
# With this name, Waiter does not take the directory for data that must be kept.
APACHE_RUN=$(mktemp -d "@{WAITER_SANDBOX:-/tmp}/.waiter-apache.XXXXXX")
export APACHE_FILES APACHE_ROOT APACHE_RUN APACHE_INDEX="@{2:-index.php}" APACHE_HOST="@{HOST:-0.0.0.0}"
export APACHE_SESSIONS="@{WAITER_DATA:-$APACHE_RUN}/php-sessions"
mkdir -p -m 700 "$APACHE_SESSIONS"
: >"$APACHE_RUN/redirect"
mem=@{WAITER_MEM_MB:-512}
export APACHE_WORKERS="@{APACHE_WORKERS:-$((@{mem%.*} / 32 + 4))}"
{
  # Apache silently skips an <IfModule> section of .htaccess if the module is missing, even one that denies access.
  for name in mpm_prefork authz_core authz_host authz_user authz_groupfile authn_core authn_file auth_basic \
    access_compat alias autoindex dir env expires filter deflate headers mime negotiation remoteip rewrite setenvif; do
    echo "LoadModule @{name}_module \"$APACHE_MODULES/mod_$name.so\""
  done
  case $php in */libphp7*) echo "LoadModule php7_module \"$php\"" ;; *) echo "LoadModule php_module \"$php\"" ;; esac
  case $APACHE_HOST in *:*) echo "Listen [$APACHE_HOST]:$PORT" ;; *) echo "Listen $APACHE_HOST:$PORT" ;; esac
  cat "$APACHE_FILES/apache.conf"
  # Frameworks with a public directory route all paths in index.php, and some ship no .htaccess for that.
  [ "@{1:-.}" = . ] || [ -e "$APACHE_ROOT/.htaccess" ] || echo "FallbackResource /$APACHE_INDEX"
} >"$APACHE_RUN/apache.conf"
exec $confine "$apache" -d "$APACHE_RUN" -f apache.conf -DFOREGROUND
`

const CONFIGURATION = String.raw`ServerName localhost
ServerTokens Prod
TraceEnable Off
DefaultRuntimeDir .
PidFile apache.pid
Mutex file:.
# The service's user may not be allowed to open /dev/stderr.
ErrorLog "|/bin/cat"
TypesConfig /etc/mime.types
# Each idle connection of a router would hold a worker.
KeepAlive Off
# Apache would need four seconds to get from two workers to twenty, and the requests of a wake would wait for that.
StartServers @{APACHE_WORKERS}
MinSpareServers 1
MaxSpareServers @{APACHE_WORKERS}
ServerLimit @{APACHE_WORKERS}
MaxRequestWorkers @{APACHE_WORKERS}

RemoteIPHeader X-Forwarded-For
RemoteIPInternalProxy 127.0.0.0/8 10.0.0.0/8 100.64.0.0/10 172.16.0.0/12 192.168.0.0/16 ::1 fc00::/7 @{APACHE_HOST}
SetEnvIf X-Forwarded-Proto ^https HTTPS=on
# Apache's own redirects, such as the one that adds a slash to a directory, do not know of HTTPS.
# Header can edit them only if their body comes from a file.
Alias /waiter-redirect "@{APACHE_RUN}/redirect"
ErrorDocument 301 /waiter-redirect
ErrorDocument 302 /waiter-redirect
<Location /waiter-redirect>
  Require all granted
</Location>
Header edit Location ^http: https: "expr=req_novary('X-Forwarded-Proto') == 'https' && resp('Location') -strmatch 'http://%{HTTP_HOST}/*'"

DocumentRoot "@{APACHE_ROOT}"
DirectoryIndex "@{APACHE_INDEX}" index.php index.html
<Directory />
  Options FollowSymLinks
  AllowOverride None
  Require all denied
</Directory>
<Directory "@{APACHE_ROOT}">
  AllowOverride All
  CGIPassAuth On
  Require all granted
</Directory>
<FilesMatch "\.(php|phtml)$">
  SetHandler application/x-httpd-php
</FilesMatch>
# <If> applies after .htaccess, so a general permission there does not open these files.
<If "%{REQUEST_URI} =~ m#/\.(?!well-known(/|$))# || -f %{REQUEST_FILENAME} && %{REQUEST_FILENAME} =~ m#(\.((db3?|s3db|sqlite3?)(-wal|-shm|-journal)?|sql|ini|inc|env|log|bak)|/(waiter-app\.[^/]+|(composer|auth)\.(json|lock)|(docker-)?compose\.ya?ml|Dockerfile|Procfile))$#i">
  Satisfy All
  Require all denied
</If>

php_value auto_prepend_file "@{APACHE_FILES}/https.php"
php_value variables_order EGPCS
php_flag display_errors off
php_flag log_errors on
php_value session.save_path "@{APACHE_SESSIONS}"
# Debian leaves old sessions to a cron job, which does not know this directory.
php_value session.gc_probability 1
`

/** This runs before each request. Apache's configuration cannot set the two variables, from which applications build their links. */
const HTTPS = `<?php
if (isset($_SERVER['HTTPS'])) {
    $_SERVER['REQUEST_SCHEME'] = 'https';
    if ($_SERVER['SERVER_PORT'] === '80') $_SERVER['SERVER_PORT'] = '443';
}
// A kept file is a link, which a save by rename replaces. Other workers would go on reading its old target.
if (getenv('WAITER_DATA')) clearstatcache(true);
`

/** A raw template cannot contain a dollar sign before a brace, so the texts have `@` there. */
const withDollars = (text: string): string => text.replaceAll(/@(?=\{)/g, '$')

export const APACHE_FILES: Readonly<Record<string, string>> = {
  [APACHE_LAUNCHER]: withDollars(LAUNCHER),
  '.waiter/apache.conf': withDollars(CONFIGURATION),
  '.waiter/https.php': HTTPS,
}
