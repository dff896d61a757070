// node-redis: node-redis.js plain PORT... (nodes of one cluster), or node-redis.js fill|check
// PORT... where they say `cluster-mode yes`: `check` finds what `fill` has left.
const { isDeepStrictEqual } = require('util');
const { createClient, createCluster, commandOptions, WatchError } = require('redis');

let failures = 0;

function equal(actual, expected, what) {
    if (isDeepStrictEqual(actual, expected)) return;
    console.log(`${what}: ${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`);
    failures++;
}

async function raises(work, text) {
    const message = await work.then(reply => `a reply: ${reply}`, error => error.message);
    if (!message.includes(text)) equal(message, text, 'an error');
}

async function checkPlain(ports) {
    const [a, b] = [ports[0], ports.at(-1)].map(port => createClient({ socket: { port } }));
    await Promise.all([a.connect(), b.connect()]);
    equal(await a.ping(), 'PONG', 'ping');
    equal(await a.set('key', 'value'), 'OK', 'set');
    equal(await b.get('key'), 'value', 'get');
    equal(await b.get('absent'), null, 'get of nothing');
    equal(await a.set('key', 'other', { NX: true }), null, 'set if absent');
    equal(await a.set('key', 'new', { XX: true, GET: true, EX: 100 }), 'value', 'set and get');
    equal(await b.ttl('key') > 0, true, 'ttl');
    equal(await a.getEx('key', { PERSIST: true }), 'new', 'getEx');
    equal(await b.ttl('key'), -1, 'ttl of a key that stays');
    equal(await a.mSet({ 'm:1': '1', 'm:2': 'two' }), 'OK', 'mSet');
    equal(await b.mGet(['m:1', 'absent', 'm:2']), ['1', null, 'two'], 'mGet');
    equal(await a.incrBy('count', 5), 5, 'incrBy');
    equal(await b.incrByFloat('float', 0.5), '0.5', 'incrByFloat');
    equal(await a.expire('m:1', 100), true, 'expire');
    equal(await b.del(['m:1', 'm:2', 'absent']), 2, 'del');
    await raises(a.incr('key'), 'not an integer');
    equal(await a.lPush('list', '1'), 1, 'lpush');
    await raises(a.sendCommand(['NO.SUCH']), 'unknown command');
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, index) => index));
    equal(await a.set('bytes', bytes), 'OK', 'set of bytes');
    equal(await b.get(commandOptions({ returnBuffers: true }), 'bytes'), bytes, 'get of bytes');

    // What is asked for in one turn of the event loop is sent together.
    const numbers = Array.from({ length: 200 }, (_, index) => index + 1);
    equal(await Promise.all(numbers.map(() => a.incr('pipelined'))), numbers, 'a pipeline');
    const found = new Set();
    for await (const key of b.scanIterator({ MATCH: '*e*', COUNT: 10 })) found.add(key);
    equal([...found].sort(), ['bytes', 'key', 'pipelined'], 'scanIterator');

    equal(await a.multi().set('t', '1').incr('t').get('t').exec(), ['OK', 2, '2'], 'multi');
    await a.watch('t');
    await b.set('t', '5');
    const error = await a.multi().set('t', '6').exec().catch(error => error);
    equal(error instanceof WatchError, true, 'exec when a watched key has changed');
    equal(await a.get('t'), '5', 'the watched key');
    await Promise.all([a.quit(), b.quit()]);
}

const keys = Array.from({ length: 300 }, (_, index) => `key:${index}`);

/** DBSIZE tells what one replica holds: the last writes may take a moment to reach it. */
async function checkCount(cluster) {
    const deadline = Date.now() + 10_000;
    let count;
    do {
        const sizes = await Promise.all(cluster.getMasters().map(node => node.client.dbSize()));
        count = sizes.reduce((sum, size) => sum + size, 0);
    } while (count !== keys.length && Date.now() < deadline);
    equal(count, keys.length, 'the keys of all masters');
}

async function checkCluster(ports, isFilling) {
    // It waits for its first root for ever, and the first node may be down.
    const cluster = createCluster({ rootNodes: [{ socket: { port: ports.at(-1) } }] });
    cluster.on('error', () => {});
    await cluster.connect();
    if (isFilling) {
        const replies = await Promise.all(keys.map(key => cluster.set(key, key)));
        equal(new Set(replies), new Set(['OK']), 'set');
    }
    equal(await Promise.all(keys.map(key => cluster.get(key))), keys, 'get');
    equal(await Promise.all(keys.map(key => cluster.set(key, key, { GET: true }))), keys, 'set');
    const replies = await cluster.multi().set('{key:1}', '1').incr('{key:1}').del('{key:1}').exec();
    equal(replies, ['OK', 2, 1], 'multi');
    await checkCount(cluster);
    await cluster.disconnect();
}

async function main([mode, ...words]) {
    const ports = words.map(Number);
    await (mode === 'plain' ? checkPlain(ports) : checkCluster(ports, mode === 'fill'));
    process.exit(failures ? 1 : 0);
}

main(process.argv.slice(2));
