"""Django Channels: a group's members on other nodes get each message once, in order."""

import asyncio
import sys

from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer

NUMBERS = list(range(30))


async def receive(layer, channel):
    return [(await layer.receive(channel))["number"] for _ in NUMBERS]


async def check(kind):
    sender, *others = (kind(hosts=[f"redis://127.0.0.1:{port}"]) for port in sys.argv[1:])
    receivers = []
    for layer in others:
        channel = await layer.new_channel()
        await layer.group_add("room", channel)
        receivers.append(asyncio.create_task(receive(layer, channel)))
    if kind is RedisPubSubChannelLayer:
        # It does not wait for its subscriptions to be confirmed.
        await asyncio.sleep(1)
    for number in NUMBERS:
        await sender.group_send("room", {"type": "chat", "number": number})
    assert await asyncio.wait_for(asyncio.gather(*receivers), 60) == [NUMBERS] * len(others)
    for layer in (sender, *others):
        await layer.flush()


for kind in (RedisChannelLayer, RedisPubSubChannelLayer):
    asyncio.run(check(kind))
