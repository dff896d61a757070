<?php
// PHP's cluster clients while members change: steady.php phpredis|predis PORT...
require 'Predis/autoload.php';

function connect(string $library, array $ports): object
{
    $seeds = array_map(fn ($port) => "127.0.0.1:$port", $ports);
    if ($library === 'phpredis') {
        return new RedisCluster(null, $seeds, 1, 2);
    }
    return new Predis\Client(array_map(fn ($seed) => "tcp://$seed", $seeds), [
        'cluster' => 'redis', 'parameters' => ['timeout' => 1, 'read_write_timeout' => 2]]);
}

for ($turn = 0; ; $turn++) {
    try {
        $cluster ??= connect($argv[1], array_slice($argv, 2));
        foreach (range(1, 30) as $index) {
            // phpredis tells of an error by false.
            $value = $cluster->set("$argv[1]:$index", "$turn") ? $cluster->get("$argv[1]:$index") : false;
            if ($value === false) {
                throw new Exception("refused: {$cluster->getLastError()}");
            }
            if ($value !== "$turn") {
                exit(1);
            }
        }
        echo "round\n";
    } catch (Exception $error) {
        error_log($error->getMessage());
        $cluster = null;
    }
    usleep(200_000);
}
