<?php
// Predis: predis.php plain PORT... (nodes of one cluster), or predis.php fill|check PORT... where
// they say `cluster-mode yes`: `check` finds what `fill` has left.
require 'Predis/autoload.php';
require __DIR__ . '/checks.php';

use Predis\Client;
use Predis\Collection\Iterator\Keyspace;
use Predis\Transaction\AbortedMultiExecException;

function checkPlain(array $ports): void
{
    [$a, $b] = [new Client(['port' => $ports[0]]), new Client(['port' => end($ports)])];
    equal((string) $a->ping(), 'PONG', 'ping');
    equal((string) $a->set('key', 'value'), 'OK', 'set');
    equal($b->get('key'), 'value', 'get');
    equal($b->get('absent'), null, 'get of nothing');
    equal($a->set('key', 'other', 'NX'), null, 'set if absent');
    equal((string) $a->setex('key', 100, 'new'), 'OK', 'setex');
    equal($b->ttl('key') > 0, true, 'ttl');
    equal((string) $a->mset(['m:1' => '1', 'm:2' => 'two']), 'OK', 'mset');
    equal($b->mget('m:1', 'absent', 'm:2'), ['1', null, 'two'], 'mget');
    equal($a->incrby('count', 5), 5, 'incrby');
    equal($b->incrbyfloat('float', 0.5), '0.5', 'incrbyfloat');
    equal($b->del('m:1', 'm:2', 'absent'), 2, 'del');
    equal($a->info('server')['Server']['redis_mode'], 'standalone', 'info');
    raises(fn () => $a->incr('key'), 'not an integer');
    equal($a->blpop(['list'], 0.01), null, 'blpop');

    $replies = $a->pipeline(function ($pipeline) {
        foreach (range(1, 200) as $_) {
            $pipeline->incr('pipelined');
        }
    });
    equal($replies, range(1, 200), 'a pipeline');
    $found = array_unique(iterator_to_array(new Keyspace($a, '*e*', 10), false));
    sort($found);
    equal($found, ['key', 'pipelined'], 'scan');

    $replies = $a->transaction()->set('t', '1')->incr('t')->get('t')->execute();
    equal([(string) $replies[0], $replies[1], $replies[2]], ['OK', 2, '2'], 'a transaction');
    try {
        $a->transaction(['watch' => 't', 'cas' => true], function ($transaction) use ($b) {
            equal($transaction->get('t'), '2', 'get of the watched key');
            $b->set('t', '5');
            $transaction->multi();
            $transaction->set('t', '6');
        });
        equal('a reply', 'an error', 'exec when a watched key has changed');
    } catch (AbortedMultiExecException $_) {
    }
    equal($a->get('t'), '5', 'the watched key');
}

function checkCluster(array $ports, bool $isFilling): void
{
    $seeds = array_map(fn ($port) => "tcp://127.0.0.1:$port", $ports);
    $cluster = new Client($seeds, ['cluster' => 'redis']);
    $pairs = pairs();
    foreach ($isFilling ? $pairs : [] as $key => $value) {
        equal((string) $cluster->set($key, $value), 'OK', "set $key");
    }
    foreach ($pairs as $key => $value) {
        equal($cluster->getset($key, $value), $value, "getset $key");
    }
    $replies = $cluster->pipeline(function ($pipeline) use ($pairs) {
        array_map([$pipeline, 'get'], array_keys($pairs));
    });
    equal($replies, array_values($pairs), 'a pipeline');
    // A cluster client is a list of clients, one for each master.
    $masters = iterator_to_array($cluster);
    $count = fn () => array_sum(array_map(fn ($master) => $master->dbsize(), $masters));
    becomes($count, count($pairs), 'the keys of all masters');
}

$ports = array_slice($argv, 2);
$argv[1] === 'plain' ? checkPlain($ports) : checkCluster($ports, $argv[1] === 'fill');
exit($failures ? 1 : 0);
