"""Interrupts a LangGraph thread through one node and resumes it through another, forever.

Arguments: the nodes' addresses. It prints a line for each thread, and exits if one is wrong.
"""

import itertools
import operator
import random
import sys
import time
from typing import Annotated, TypedDict

from langgraph.checkpoint.redis import RedisSaver
from langgraph.graph import START, StateGraph
from langgraph.types import Command, interrupt
from redis.exceptions import RedisError
from redisvl.exceptions import RedisVLError


class State(TypedDict):
    steps: Annotated[list, operator.add]


builder = StateGraph(State)
builder.add_node("plan", lambda _: {"steps": ["plan"]})
builder.add_node("ask", lambda _: {"steps": [interrupt("approve?")]})
builder.add_edge(START, "plan").add_edge("plan", "ask")


def connect():
    # The TTL, in minutes, removes the threads that an error has left behind.
    url = f"redis://{random.choice(sys.argv[1:])}?socket_timeout=20"
    return RedisSaver.from_conn_string(url, ttl={"default_ttl": 5})


def run(name):
    thread = {"configurable": {"thread_id": name}}
    with connect() as saver:
        saver.setup()
        assert "__interrupt__" in builder.compile(saver).invoke({"steps": [name]}, thread)
    with connect() as saver:
        saver.setup()
        graph = builder.compile(saver)
        state = graph.invoke(Command(resume="yes"), thread)
        assert state == {"steps": [name, "plan", "yes"]}, state
        steps = [each.metadata["step"] for each in graph.get_state_history(thread)]
        assert steps == [2, 1, 0, -1], (name, steps)
        saver.delete_thread(name)


for number in itertools.count():
    time.sleep(0.2)
    try:
        run(f"thread-{number}")
        print("resumed", number, flush=True)
    except (RedisError, RedisVLError) as error:
        print("failed", number, repr(error), flush=True)
