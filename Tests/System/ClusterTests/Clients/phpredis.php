<?php
// phpredis, the extension: phpredis.php plain PORT... (nodes of one cluster), or phpredis.php
// fill|check PORT... where they say `cluster-mode yes`: `check` finds what `fill` has left.
require __DIR__ . '/checks.php';

function connect(string $port): Redis
{
    $client = new Redis();
    $client->connect('127.0.0.1', (int) $port);
    return $client;
}

function checkPlain(array $ports): void
{
    [$a, $b] = [connect($ports[0]), connect(end($ports))];
    equal($a->ping(), true, 'ping');
    equal($a->set('key', 'value'), true, 'set');
    equal($b->get('key'), 'value', 'get');
    equal($b->get('absent'), false, 'get of nothing');
    equal($a->set('key', 'other', ['nx']), false, 'set if absent');
    equal($a->setex('key', 100, 'new'), true, 'setex');
    equal($b->ttl('key') > 0, true, 'ttl');
    equal($a->persist('key'), true, 'persist');
    equal($b->ttl('key'), -1, 'ttl of a key that stays');
    equal($a->mset(['m:1' => '1', 'm:2' => 'two']), true, 'mset');
    equal($b->mget(['m:1', 'absent', 'm:2']), ['1', false, 'two'], 'mget');
    equal($a->incrBy('count', 5), 5, 'incrBy');
    equal($b->incrByFloat('float', 0.5), 0.5, 'incrByFloat');
    equal($a->append('key', '!'), 4, 'append');
    equal($b->getRange('key', 1, -1), 'ew!', 'getRange');
    equal($a->exists('key', 'absent'), 1, 'exists');
    equal($b->del('m:1', 'm:2', 'absent'), 2, 'del');
    equal($a->type('key'), Redis::REDIS_STRING, 'type');
    equal($a->incr('key'), false, 'incr of a text');
    equal(str_contains($a->getLastError(), 'not an integer'), true, 'its error');
    $bytes = implode('', array_map('chr', range(0, 255)));
    equal($a->set('bytes', $bytes), true, 'set of bytes');
    equal($b->get('bytes'), $bytes, 'get of bytes');

    $pipeline = $a->pipeline();
    foreach (range(1, 200) as $_) {
        $pipeline->incr('pipelined');
    }
    equal($pipeline->exec(), range(1, 200), 'a pipeline');
    $a->setOption(Redis::OPT_SCAN, Redis::SCAN_RETRY);
    [$cursor, $found] = [null, []];
    while ($keys = $a->scan($cursor, '*e*', 10)) {
        array_push($found, ...$keys);
    }
    sort($found);
    equal(array_values(array_unique($found)), ['bytes', 'key', 'pipelined'], 'scan');

    $replies = $a->multi()->set('t', '1')->incr('t')->get('t')->exec();
    equal($replies, [true, 2, '2'], 'multi');
    $a->watch('t');
    $b->set('t', '5');
    equal($a->multi()->set('t', '6')->exec(), false, 'exec when a watched key has changed');
    equal($a->get('t'), '5', 'the watched key');
}

function checkCluster(array $ports, bool $isFilling): void
{
    $seeds = array_map(fn ($port) => "127.0.0.1:$port", $ports);
    $cluster = new RedisCluster(null, $seeds, 5, 5);
    $pairs = pairs();
    foreach ($isFilling ? $pairs : [] as $key => $value) {
        equal($cluster->set($key, $value), true, "set $key");
    }
    foreach ($pairs as $key => $value) {
        equal($cluster->getSet($key, $value), $value, "getSet $key");
    }
    equal($cluster->mget(array_keys($pairs)), array_values($pairs), 'mget');
    $replies = $cluster->multi()->set('{key:1}', '1')->incr('{key:1}')->del('{key:1}')->exec();
    equal($replies, [true, 2, 1], 'multi');
    $count = fn () => array_sum(array_map([$cluster, 'dbSize'], $cluster->_masters()));
    becomes($count, count($pairs), 'the keys of all masters');
    $found = [];
    foreach ($cluster->_masters() as $master) {
        $cursor = null;
        do {
            array_push($found, ...($cluster->scan($cursor, $master, 'key:*', 100) ?: []));
        } while ($cursor);
    }
    equal(count($found), count($pairs), 'keys found by scan');
    equal(array_diff(array_keys($pairs), $found), [], 'keys that scan has not found');
}

$ports = array_slice($argv, 2);
$argv[1] === 'plain' ? checkPlain($ports) : checkCluster($ports, $argv[1] === 'fill');
exit($failures ? 1 : 0);
