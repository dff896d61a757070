"""LangGraph, RedisVL, langchain-redis and redis-om, unmodified, while a node is killed."""

import operator
import os
import sys
from typing import Annotated, TypedDict

sys.path.insert(0, os.path.join(os.environ["PYTHONPATH"], "recent"))

import numpy
import redis
import redis_om
from langchain_core.embeddings import Embeddings
from langchain_core.outputs import Generation
from langchain_redis import RedisChatMessageHistory, RedisSemanticCache, RedisVectorStore
from langgraph.checkpoint.redis import RedisSaver
from langgraph.graph import START, StateGraph
from langgraph.store.redis import RedisStore
from langgraph.types import Command, interrupt
from node_failure import DIMENSIONS, TEXTS, embed, run_all
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import SearchIndex
from redisvl.query import CountQuery, FilterQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Num, Tag, Text
from redisvl.utils.vectorize import CustomVectorizer


class WordEmbeddings(Embeddings):
    def embed_documents(self, texts):
        return [embed(text) for text in texts]

    def embed_query(self, text):
        return embed(text)


class State(TypedDict):
    steps: Annotated[list, operator.add]


def checkpointer(name, first, second):
    builder = StateGraph(State)
    builder.add_node("plan", lambda _: {"steps": ["plan"]})
    builder.add_node("ask", lambda _: {"steps": [interrupt("approve?")]})
    builder.add_edge(START, "plan").add_edge("plan", "ask")
    thread = {"configurable": {"thread_id": name}}
    with RedisSaver.from_conn_string(first) as saver:
        saver.setup()
        assert "__interrupt__" in builder.compile(saver).invoke({"steps": ["start"]}, thread)
    yield
    with RedisSaver.from_conn_string(second) as saver:
        saver.setup()
        graph = builder.compile(saver)
        assert graph.invoke(Command(resume="yes"), thread) == {"steps": ["start", "plan", "yes"]}
        assert [each.metadata["step"] for each in graph.get_state_history(thread)] == [2, 1, 0, -1]
        saver.delete_thread(name)
        assert not list(saver.list(thread))


def store(name, first, second):
    index = {"dims": DIMENSIONS, "embed": WordEmbeddings(), "fields": ["text"]}
    space = ("memories", name)
    with RedisStore.from_conn_string(first, index=index) as memories:
        memories.setup()
        for number, text in enumerate(TEXTS):
            memories.put(space, str(number), {"text": "to be replaced"})
            memories.put(space, str(number), {"text": text})
    yield
    with RedisStore.from_conn_string(second, index=index) as memories:
        assert memories.get(space, "1").value == {"text": TEXTS[1]}
        assert memories.search(space, query="cat sleeps", limit=1)[0].key == "2"
        memories.delete(space, "2")
        assert sorted(item.key for item in memories.search(space)) == ["0", "1"]
        assert space in memories.list_namespaces(prefix=space)


def search_index(name, first, second):
    vector = {"dims": DIMENSIONS, "algorithm": "hnsw", "distance_metric": "cosine"}
    fields = [
        {"name": "kind", "type": "tag"}, {"name": "rank", "type": "numeric"},
        {"name": "text", "type": "text"}, {"name": "vector", "type": "vector", "attrs": vector}]
    schema = {"index": {"name": f"vl-{name}", "prefix": f"vl-{name}"}, "fields": fields}
    index = SearchIndex.from_dict(schema, redis_url=first)
    index.create()
    index.load([
        {"kind": "even" if rank % 2 == 0 else "odd", "rank": rank, "text": text,
         "vector": numpy.array(embed(text), dtype=numpy.float32).tobytes()}
        for rank, text in enumerate(TEXTS)])
    yield
    index = SearchIndex.from_existing(f"vl-{name}", redis_url=second)

    def ranks(query):
        return [int(result["rank"]) for result in index.query(query)]

    assert ranks(VectorQuery(embed("trains leave"), "vector", ["rank"], num_results=1)) == [1]
    assert ranks(VectorRangeQuery(embed(TEXTS[0]), "vector", ["rank"])) == [0]
    assert ranks(FilterQuery((Tag("kind") == "even") & (Num("rank") > 0), ["rank"])) == [2]
    assert ranks(FilterQuery(Text("text") % "sleeping", ["rank"])) == [2]
    assert index.query(CountQuery(Tag("kind") != "odd")) == 2
    index.delete(drop=True)
    assert not index.exists() and not index.client.keys(f"vl-{name}:*")


def cache_and_history(name, first, second):
    def connect(url):
        options = {"vectorizer": CustomVectorizer(embed), "redis_url": url}
        return (SemanticCache(f"cache-{name}", ttl=600, **options),
                SemanticMessageHistory(f"chat-{name}", session_tag="one", **options))

    cache, history = connect(first)
    cache.store("what is the capital of France", "Paris")
    for text in TEXTS:
        history.add_message({"role": "user", "content": text})
    yield
    cache, history = connect(second)
    assert [hit["response"] for hit in cache.check("the capital of France is what")] == ["Paris"]
    assert not cache.check(TEXTS[0])
    assert history.get_recent(top_k=2, as_text=True) == TEXTS[1:]
    assert history.get_relevant(TEXTS[0], top_k=1, as_text=True) == TEXTS[:1]
    history.drop()
    assert len(history.messages) == 2


def router(name, first, second):
    def connect(url):
        routes = [Route(name=text.split()[1], references=[text]) for text in TEXTS]
        return SemanticRouter(f"routes-{name}", routes, CustomVectorizer(embed), redis_url=url)

    connect(first)
    yield
    route = connect(second)
    assert route("the cat sleeps").name == "cat"
    assert route("unheard of").name is None


def langchain(name, first, second):
    def connect(url):
        # The history cannot read FT.INFO in RESP3.
        return (
            RedisVectorStore(
                WordEmbeddings(), index_name=f"lc-{name}", redis_url=url,
                metadata_schema=[{"name": "kind", "type": "tag"}]),
            RedisSemanticCache(WordEmbeddings(), url, name=f"llm-{name}", prefix=f"llm-{name}"),
            RedisChatMessageHistory(name, url + "?protocol=2"))

    vectors, cache, history = connect(first)
    vectors.add_texts(TEXTS, [{"kind": "food"}, {"kind": "travel"}, {"kind": "pets"}])
    cache.update(TEXTS[0], "model", [Generation(text="they do")])
    history.add_user_message("hello")
    yield
    vectors, cache, history = connect(second)
    assert vectors.similarity_search("sweet apples", k=1)[0].page_content == TEXTS[0]
    found = vectors.similarity_search("sweet apples", k=3, filter=Tag("kind") == "pets")
    assert [each.page_content for each in found] == TEXTS[2:]
    assert cache.lookup(TEXTS[0], "model")[0].text == "they do"
    history.add_ai_message("welcome")
    assert [message.content for message in history.messages] == ["hello", "welcome"]


def object_mapper(name, first, second):
    def define(url):
        class Person(redis_om.JsonModel, index=True):
            city: str = redis_om.Field(index=True)
            age: int = redis_om.Field(index=True, sortable=True)
            about: str = redis_om.Field(index=True, full_text_search=True)

            class Meta:
                database = redis.Redis.from_url(url, decode_responses=True)
                global_key_prefix = f"om-{name}"

        return Person

    person = define(first)
    redis_om.Migrator(conn=person.db()).run()
    for age, text in enumerate(TEXTS, 30):
        person(city="Oslo" if age < 32 else "Lima", age=age, about=text).save()
    yield
    person = define(second)
    found = person.find(person.city == "Oslo").sort_by("-age").all()
    assert [each.age for each in found] == [31, 30]
    person.find(person.about % "cat").first().update(city="Oslo")
    assert person.find((person.city == "Oslo") & (person.age > 30)).count() == 2
    assert len(list(person.all_pks())) == 3


run_all(checkpointer, store, search_index, cache_and_history, router, langchain, object_mapper)
