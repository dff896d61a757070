"""Draws commands: every one of the node's own table, with arguments from the edges.

What a command wants is told by the table that the node answers COMMAND with, so that new commands
are drawn without a word here. OPTIONS and SHAPES only make it more likely that one gets past the
checks of its arguments.
"""

from harness.resp import encode

# Keys are few, so that each is met in every state: absent, deleted, expired, a number, a long text,
# with siblings.
KEYS = [b"a", b"b", b"c", b"n", b"m", b"{t}1", b"{t}2", b"", b"\x00\xff", b"large", b"k" * 300]

POWERS = [7, 8, 15, 16, 24, 27, 31, 32, 47, 48, 53, 62, 63, 64, 127, 128]
INTEGERS = sorted(
    {sign * (2**power + step) for power in POWERS for step in (-1, 0, 1) for sign in (1, -1)}
    | set(range(-3, 12)) | {100, 1000, 1024, 65535, 10**17, -(10**17)})

ENDS = [2**power + step for power in (63, 64, 127, 128) for step in (-1, 0, 1)]

OPTIONS = {
    "set": "EX PX EXAT PXAT NX XX GET KEEPTTL",
    "getex": "EX PX EXAT PXAT PERSIST",
    "expire": "NX XX GT LT", "pexpire": "NX XX GT LT",
    "expireat": "NX XX GT LT", "pexpireat": "NX XX GT LT",
    "copy": "REPLACE DB 0 1", "move": "0 1 15", "restore": "REPLACE ABSTTL IDLETIME FREQ",
    "zadd": "NX XX GT LT CH INCR 1 inf", "zrandmember": "WITHSCORES", "zscan": "MATCH COUNT *",
    "zrange": "BYSCORE BYLEX REV LIMIT WITHSCORES 0 -1 (1 - + [a",
    "zrangestore": "BYSCORE BYLEX REV LIMIT 0 -1 (1 - + [a",
    **dict.fromkeys(("zrangebyscore", "zrevrangebyscore"), "LIMIT WITHSCORES 0 -inf inf (1"),
    **dict.fromkeys(
        ("zrangebylex", "zrevrangebylex", "zlexcount", "zremrangebylex"), "LIMIT 0 - + [a (x"),
    **dict.fromkeys(
        ("zunion", "zinter", "zdiff", "zunionstore", "zinterstore", "zdiffstore", "zintercard"),
        "1 2 a b WEIGHTS AGGREGATE MIN WITHSCORES LIMIT"),
    "zmpop": "1 a MIN MAX COUNT", "lmpop": "1 a LEFT RIGHT COUNT", "lmove": "LEFT RIGHT",
    "lpos": "RANK COUNT MAXLEN x", "linsert": "BEFORE AFTER x",
    **dict.fromkeys(
        ("georadius", "georadius_ro", "georadiusbymember", "georadiusbymember_ro", "geosearch",
         "geosearchstore"), "WITHDIST WITHHASH WITHCOORD ASC DESC COUNT ANY STORE STOREDIST"),
    "xadd": "NOMKSTREAM MAXLEN MINID LIMIT ~ = * 1-* 5", "xtrim": "MAXLEN MINID LIMIT ~ = 0 5",
    "xrange": "- + (1 COUNT 1", "xrevrange": "- + (1 COUNT 1",
    "xsetid": "ENTRIESADDED MAXDELETEDID 5",
    # Not BLOCK, after which a drawn number could be a long wait.
    "xread": "COUNT STREAMS a $ 0", "xreadgroup": "GROUP COUNT NOACK STREAMS a > 0",
    "xgroup|create": "$ 0 MKSTREAM ENTRIESREAD", "xgroup|setid": "$ 0 ENTRIESREAD",
    "xpending": "a IDLE - + 10", "xclaim": "IDLE TIME RETRYCOUNT FORCE JUSTID LASTID",
    "xautoclaim": "COUNT JUSTID", "xinfo|stream": "FULL COUNT 0",
    "lcs": "LEN IDX MINMATCHLEN WITHMATCHLEN",
    "bitcount": "BIT BYTE", "bitpos": "BIT BYTE",
    "bitfield": "GET SET INCRBY OVERFLOW WRAP SAT FAIL u8 i64 u63 i1 #0 #1",
    "bitfield_ro": "GET u8 i64 u63 i1 #0",
    "scan": "MATCH COUNT TYPE string * a*",
    "hrandfield": "WITHVALUES", "hscan": "MATCH COUNT NOVALUES *", "sscan": "MATCH COUNT *",
    "sintercard": "LIMIT 1 2 a b", "sort_ro": "BY GET LIMIT ASC DESC ALPHA # * *->a",
    "sort": "BY GET LIMIT ASC DESC ALPHA STORE # * *->a a",
    "dget": "R PR TIMEOUT ONE QUORUM ALL DEFAULT",
    "dput": "W PW DW TIMEOUT ONE QUORUM ALL DEFAULT",
    "ddel": "W PW DW TIMEOUT ONE QUORUM ALL DEFAULT",
    # Not DW: each write after it would wait for an fsync, and a long pipeline for a minute.
    "consistency": "R W PR PW TIMEOUT ONE QUORUM ALL DEFAULT",
    "hello": "2 3 SETNAME", "info": "all everything server clients memory stats keyspace",
    "client|kill": "ID ADDR LADDR TYPE USER SKIPME yes no normal",
    "client|list": "ID TYPE normal", "client|reply": "ON OFF SKIP",
    "client|no-evict": "on off", "client|no-touch": "on off",
    "client|setinfo": "lib-name lib-ver",
    "client|tracking": "ON OFF BCAST PREFIX OPTIN OPTOUT NOLOOP REDIRECT", "client|caching": "YES NO",
    "command|list": "FILTERBY MODULE ACLCAT PATTERN *", "flushall": "SYNC ASYNC",
    "flushdb": "SYNC ASYNC", "select": "0 1",
}

# Arguments that are right, for commands of which chance finds too few.
SHAPES = {
    "setbit": "kob", "getbit": "ko", "setrange": "kov", "bitop": "Bkkk", "bitpos": "kbii",
    "incrbyfloat": "kd", "incrby": "ki", "decrby": "ki", "getrange": "kii", "setex": "ktv",
    "psetex": "ktv", "expire": "kt", "pexpire": "kt", "bitfield": "kFFF", "bitcount": "kii",
    "bitfield_ro": "kR", "dget": "k", "dput": "Cv", "ddel": "C", "restore": "k0D", "lcs": "kk",
    "hset": "kkv", "hincrby": "kki", "hincrbyfloat": "kkd", "hrandfield": "ki", "spop": "ki",
    "srandmember": "ki", "hgetdel": "kH1k", "hpersist": "kH1k", "httl": "kH1k", "hpttl": "kH1k",
    "hexpire": "ktH1k", "hpexpire": "ktH1k", "hexpireat": "ktH1k", "hpexpireat": "ktH1k",
    "hexpiretime": "kH1k", "hpexpiretime": "kH1k", "hsetex": "kEtH1kv", "hgetex": "kEtH1k",
    "scan": "iMv", "command|getkeys": "Nkv", "command|getkeysandflags": "Nkv",
    "config|get": "S", "keys": "v", "cluster|getkeysinslot": "ii", "client|pause": "bM",
    "wait": "bb", "waitaof": "bbb",
    "zadd": "kdk", "zincrby": "kdk", "zunionstore": "k2kk", "zinterstore": "k2kk", "lset": "kiv",
    "lrange": "kii", "ltrim": "kii", "lrem": "kiv", "geoadd": "kggk", "geodist": "kkk",
    "georadius": "kggdU", "georadiusbymember": "kkdU", "geosearch": "kPggXddU",
    "geosearchstore": "kkPggXddU",
    "blpop": "kkW", "brpop": "kW", "bzpopmin": "kW", "bzpopmax": "kkW", "brpoplpush": "kkW",
    "blmove": "kkLLW", "blmpop": "W2kkL", "bzmpop": "W1kZ",
    "xadd": "kIkv", "xrange": "kII", "xrevrange": "kII", "xdel": "kI", "xsetid": "kI",
    "xread": "TkI", "xreadgroup": "GAkTkI", "xgroup|create": "kAI", "xgroup|setid": "kAI",
    "xack": "kAI", "msetex": "2kvkv", "xpending": "kAIIi", "xclaim": "kAk0I", "xautoclaim": "kAk0I",
}

# Others have to wait for as long as these say.
ALWAYS_SHAPED = {"client|pause", "blpop", "brpop", "bzpopmin", "bzpopmax", "brpoplpush", "blmove", "blmpop", "bzmpop"}

# These end the node, or everybody's access to it, as they are meant to.
LEFT_OUT = {"shutdown", "config|set", "config|rewrite", "debug", "failover", "replicaof", "slaveof"}
LEFT_OUT |= {"dfollow|start"}
# These make everybody wait by their nature: drawn once in so many.
# So are answers of hundreds of kilobytes, and wrong passwords, which are answered late.
RARE = {"monitor": 300, "flushall": 3000, "flushdb": 3000, "client|kill": 20, "quit": 20, "keys": 10, "auth": 300,
        "client|pause": 100, "command|docs": 50, "command": 50, "command|info": 20,
        "subscribe": 30, "psubscribe": 30, "ssubscribe": 30, "client|tracking": 30}
RARE |= {name: 10 for name in ALWAYS_SHAPED - RARE.keys()}


class Table:
    """The commands that the node has, with what it says of their arguments."""

    def __init__(self, rows, without=()):
        left_out = LEFT_OUT | {name.lower() for name in without}
        self.rows = []
        for row in rows:
            subcommands = row[9] if len(row) > 9 else []
            for each in subcommands or [row]:
                name = each[0].decode()
                if name.partition("|")[0] not in left_out and name not in left_out:
                    self.rows.append((name, each[1], each[3], each[4], each[5]))
        self.on_keys = [row for row in self.rows if row[2]]


class Words:
    """Draws for one client. Values that are used again and again are made once."""

    def __init__(self, table, random, value_max):
        self.table = table
        self.random = random
        self.value_max = value_max
        # With their keys: elsewhere they are refused at once.
        self.contexts = [(b"a", b"")]
        self.dumps = [b""]
        self.names = [name.partition("|")[0].encode() for name, *_ in table.rows]
        self.long = [bytes([byte]) * size for byte in (0, 120, 255) for size in (
            64, 1000, 5119, 5120, 20_000, 70_000)]
        # Few, since each costs as much as thousands of others.
        self.large = [bytes([byte]) * size for byte, size in (
            (0, value_max), (255, value_max), (49, value_max - 1), (120, value_max + 1))]

    def command(self):
        """One command as the protocol has it."""
        random = self.random
        name, arity, first, last, step = self.row()
        while name in RARE and random.randrange(RARE[name]):
            name, arity, first, last, step = self.row()
        words = name.encode().split(b"|")
        if name in ALWAYS_SHAPED or name in SHAPES and random.random() < 0.7:
            for letter in SHAPES[name]:
                words += self.known_context() if letter == "C" else [self.shaped(letter)]
            if name in OPTIONS and random.random() < 0.3:
                words.append(random.choice(OPTIONS[name].split()).encode())
        else:
            words += self.arguments(name, len(words), arity, first, last, step)
        if first and random.random() < 0.05:
            words = self.call_options() + words
        return encode(*words)

    def call_options(self):
        """The words of a DCALL around a command."""
        random = self.random
        until = random.choice((b"4000000000000", b"4000000000000", b"1", self.value()))
        return [b"dcall", *random.choice((
            [b"r", b"all", b"w", b"1"], [b"after", self.known_context()[1]],
            [b"once", b"%d" % random.randrange(1000), b"until", until])), b"do"]

    def row(self):
        """Half of them on keys: those are what most states depend on."""
        rows = self.table.rows if self.random.random() < 0.5 else self.table.on_keys
        return self.random.choice(rows)

    def arguments(self, name, start, arity, first, last, step):
        random = self.random
        least = abs(arity)
        count = least if arity > 0 else least + random.choice((0, 0, 1, 1, 2, 3, 4, 7))
        if random.random() < 0.05:
            count = max(start, count + random.choice((-1, 1)))
        end = last if last >= 0 else count + last
        options = OPTIONS.get(name, "").split()
        words = []
        for place in range(start, count):
            if first and first <= place <= end and (place - first) % max(step, 1) == 0:
                words.append(self.key())
            elif options and random.random() < 0.6:
                words.append(random.choice(options).encode())
            else:
                words.append(self.value())
        return words

    def key(self):
        return self.random.choice(KEYS)

    def shaped(self, letter):
        random = self.random
        match letter:
            case "k": return self.key()
            case "v": return self.value()
            case "i": return self.integer()
            case "d": return self.decimal()
            case "b": return random.choice((b"0", b"1"))
            case "0": return random.choice((b"0", b"0", self.integer()))
            case "t": return random.choice((b"1", b"10", b"1000000", self.integer()))
            case "o": return self.offset()
            case "B": return random.choice((b"AND", b"OR", b"XOR", b"NOT"))
            case "H": return b"FIELDS"
            case "1": return b"1"
            case "E": return random.choice((b"EX", b"PX", b"EXAT", b"PXAT"))
            case "D": return random.choice(self.dumps)
            case "N": return random.choice(self.names)
            case "S": return random.choice((b"*", b"max*", b"value-max", b"[", b"save"))
            case "M": return random.choice((b"MATCH", b"COUNT", b"ALL", b"WRITE"))
            case "W": return random.choice((b"0.001", b"0.001", b"-1", b"nan", b"1e300"))
            case "I": return random.choice((*b"* > > $ - + 0 1-1".split(), self.integer()))
            case "T": return b"STREAMS"
            case "G": return b"GROUP"
            case "A": return random.choice((b"a", b"b"))
            case "L": return random.choice((b"LEFT", b"RIGHT"))
            case "Z": return random.choice((b"MIN", b"MAX"))
            case "2": return b"2"
            case "g": return random.choice((b"0", b"13.4", b"-85.05112878", b"85", b"180"))
            case "U": return random.choice((b"m", b"km", b"ft", b"mi"))
            case "P": return b"FROMLONLAT"
            case "X": return b"BYBOX"
            case "F": return b" ".join(self.field(random.choice((b"SET", b"INCRBY", b"GET"))))
            case "R": return b" ".join(self.field(b"GET"))
        raise ValueError(letter)

    def field(self, action):
        kind = b"%s%d" % (self.random.choice((b"u", b"i")), self.random.choice(
            (1, 2, 7, 8, 13, 31, 32, 62, 63, 64, 65)))
        words = [action, kind, self.offset()]
        return words if action == b"GET" else words + [self.integer()]

    def offset(self):
        """Mostly small: one at the end of the range makes a value of the greatest size."""
        if self.random.random() < 0.995:
            return b"%d" % self.random.choice((0, 1, 7, 8, 63, 64, 1000, 40_000))
        return b"%d" % self.random.choice(
            (self.value_max, 8 * self.value_max, 8 * self.value_max - 1, 2**32, 2**63 - 1))

    def value(self):
        random = self.random
        draw = random.random()
        if draw < 0.35:
            return self.integer()
        if draw < 0.5:
            return self.decimal()
        if draw < 0.98:
            return random.choice((
                b"", b"x", b"hello", b"nan", b"inf", b"-inf", b"*", b"[a-", b"\\", b"(nil)",
                b"a\r\n+OK", b"\xff\xfe", b"*a*a*a*a*a*b", b"GET", b"0x10", b" 1", self.key()))
        if draw < 0.9997:
            return random.choice(self.long)
        return random.choice(self.large)

    def integer(self):
        return b"%d" % self.random.choice(INTEGERS)

    def decimal(self):
        """Numbers at the ends of what 64 and 128 bits hold, in units of any place."""
        random = self.random
        digits = b"%d" % abs(random.choice(ENDS if random.random() < 0.5 else INTEGERS))
        # Sums have 17 places, and what follows the last of them is rounded.
        last = max(0, len(digits) - 17)
        point = random.choice((last, last, last, 0, len(digits), 17))
        digits += random.choice((b"", b"4999", b"5", b"50", b"51", b"9", b"9" * 40))
        text = digits[:point] + b"." + digits[point:]
        power = random.choice((b"",) * 8 + (b"e17", b"e-17", b"e400", b"E-4932", b"e99999"))
        return random.choice((b"", b"-", b"+")) + text + power

    # What only the node can make, and what somebody makes of it

    def known_context(self):
        key, context = self.random.choice(self.contexts)
        return [key if self.random.random() < 0.9 else self.key(), context]

    def learn_context(self, key, context):
        """Takes in a causal context, and makes others from it that nobody has given out."""
        random = self.random
        made = [context]
        if len(context) > 5:
            made.append(context[:random.randrange(len(context))])
            made.append(context[:5] + self.made_up())
        self.contexts = (self.contexts + [(key, each) for each in made])[-60:]

    def learn_dump(self, payload):
        random = self.random
        changed = bytearray(payload)
        if changed:
            changed[random.randrange(len(changed))] ^= 1 << random.randrange(8)
        self.dumps = (self.dumps + [payload, bytes(changed)])[-20:]

    def made_up(self):
        """Entries and exceptions of actors that there never were: see CausalContext+Coding."""
        random = self.random
        actors = sorted({
            random.randrange(4) << 48 | random.randrange(1, 1 << 39)
            for _ in range(random.choice((0, 1, 2, 50, 51, 300, 4096)))})
        entries = [
            actor.to_bytes(8, "little") + varint(random.choice((1, 2, 1000, 1 << 62)))
            for actor in actors]
        # No later than now: what is from the future is refused at once.
        other = random.randrange(4) << 48 | random.randrange(1 << 39, 1 << 40)
        first = random.randrange(2, 1 << 20)
        exceptions = [
            other.to_bytes(8, "little") + varint(first + 2 * index)
            for index in range(random.choice((0, 1, 33, 200, 1000, 4096)))]
        return (varint(len(entries)) + b"".join(entries)
                + varint(len(exceptions)) + b"".join(exceptions))


def varint(value):
    parts = bytearray()
    while value > 127:
        parts.append(value & 127 | 128)
        value >>= 7
    parts.append(value)
    return bytes(parts)
