<?php
// Sleeps for the wait in the header x-work. A health check has none.
$work = json_decode($_SERVER['HTTP_X_WORK'] ?? '{}', true);
usleep((int) (($work['waitSeconds'] ?? 0) * 1e6));
echo 'ok';
