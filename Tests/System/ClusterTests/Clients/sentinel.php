<?php
// Predis with its Sentinel defaults, which read from a replica: sentinel.php PORT...
require 'Predis/autoload.php';
require __DIR__ . '/checks.php';

$sentinels = array_map(fn ($port) => "tcp://127.0.0.1:$port?timeout=5", array_slice($argv, 1));
$connect = fn () => new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster']);
equal((string) $connect()->set('php', 'value'), 'OK', 'set');
for ($round = 0; $round < 8; $round++) {
    $client = $connect();
    equal($client->get('php'), 'value', 'get');
    $replication = $client->getConnection();
    equal($replication->getCurrent() === $replication->getMaster(), false, 'read from the master');
}
