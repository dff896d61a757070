"""Two games end at once, and the better score stays. Usage: scores.py HOST:PORT"""

import sys

import redis
from martlet import Siblings

store = Siblings(redis.Redis.from_url(f"redis://{sys.argv[1]}"))
for score in (17, 42):
    store.put("best", score, w="ALL")
siblings = store.get("best", r=1).values
store.update("best", lambda scores: max(map(int, scores)))
best = store.get("best").values
store.update("best", lambda scores: None)
print(f"python: {len(siblings)} siblings make {best}, then {store.get('best').values}")
