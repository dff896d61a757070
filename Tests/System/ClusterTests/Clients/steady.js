// node-redis' cluster client while members change: steady.js PORT...
const { createCluster } = require('redis');
const { setTimeout: sleep } = require('timers/promises');

const ports = process.argv.slice(2);

async function connect() {
    // It does not go on to the second root where the first is down.
    ports.push(ports.shift());
    const cluster = createCluster({
        rootNodes: ports.map(port => ({ url: `redis://127.0.0.1:${port}` })),
        // Else it keeps commands until a node is back, and never asks who else has its slots.
        defaults: {
            disableOfflineQueue: true,
            socket: { connectTimeout: 1000, reconnectStrategy: () => new Error('lost') },
        },
    });
    cluster.on('error', () => {});
    await cluster.connect();
    return cluster;
}

async function main() {
    let cluster;
    for (let turn = 0; ; turn++) {
        try {
            cluster ??= await connect();
            for (let index = 0; index < 30; index++) {
                await cluster.set(`js:${index}`, `${turn}`);
                if (await cluster.get(`js:${index}`) !== `${turn}`) process.exit(1);
            }
            console.log('round');
        } catch (error) {
            console.error(error.message);
            cluster?.disconnect().catch(() => {});
            cluster = undefined;
        }
        await sleep(200);
    }
}

main();
