"""LlamaIndex's Redis vector store, unmodified, while a node is killed."""

import os
import sys

sys.path[:0] = [os.path.join(os.environ["PYTHONPATH"], each) for each in ("llama-index", "recent")]

from llama_index.core import VectorStoreIndex
from llama_index.core.embeddings import BaseEmbedding
from llama_index.core.schema import NodeRelationship, RelatedNodeInfo, TextNode
from llama_index.core.vector_stores import MetadataFilter, MetadataFilters
from llama_index.vector_stores.redis import RedisVectorStore
from node_failure import DIMENSIONS, TEXTS, embed, run_all
from redisvl.schema import IndexSchema


class WordEmbedding(BaseEmbedding):
    def _get_text_embedding(self, text):
        return embed(text)

    def _get_query_embedding(self, query):
        return embed(query)

    async def _aget_query_embedding(self, query):
        return embed(query)


def vector_store(name, first, second):
    def connect(url):
        vector = {"dims": DIMENSIONS, "algorithm": "flat"}
        fields = [
            {"name": "id", "type": "tag"}, {"name": "doc_id", "type": "tag"},
            {"name": "text", "type": "text"}, {"name": "rank", "type": "numeric"},
            {"name": "vector", "type": "vector", "attrs": vector}]
        schema = IndexSchema.from_dict({"index": {"name": name, "prefix": name}, "fields": fields})
        store = RedisVectorStore(schema, redis_url=url)
        # The default transformation would load a tokenizer.
        return VectorStoreIndex.from_vector_store(
            store, WordEmbedding(), transformations=[lambda nodes: nodes])

    connect(first).insert_nodes([
        TextNode(
            text=text, metadata={"rank": rank}, excluded_embed_metadata_keys=["rank"],
            relationships={NodeRelationship.SOURCE: RelatedNodeInfo(node_id=f"source-{rank}")})
        for rank, text in enumerate(TEXTS)])
    yield
    index = connect(second)

    def texts(question, **options):
        return [each.text for each in index.as_retriever(**options).retrieve(question)]

    assert texts("trains leave", similarity_top_k=1) == TEXTS[1:2]
    last = MetadataFilters(filters=[MetadataFilter(key="rank", operator=">", value=1)])
    assert texts("trains leave", filters=last) == TEXTS[2:]
    index.delete_ref_doc("source-1")
    assert sorted(texts("trains leave", similarity_top_k=3)) == [TEXTS[0], TEXTS[2]]
    index.vector_store.delete_index()
    assert not index.vector_store.index_exists()


run_all(vector_store)
