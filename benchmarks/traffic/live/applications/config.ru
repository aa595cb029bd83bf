# Sleeps for the wait in the header x-work. A health check has none.
require 'json'

run lambda { |env|
  sleep JSON.parse(env.fetch('HTTP_X_WORK', '{}')).fetch('waitSeconds', 0)
  [200, { 'content-type' => 'text/plain' }, ['ok']]
}
