# redis-rb: redis.rb plain PORT... (nodes of one cluster), or redis.rb fill|check PORT... where they
# say `cluster-mode yes`: `check` finds what `fill` has left. Prints what failed; the status tells.
require 'redis'

$failures = 0

def equal(actual, expected, what)
  return if actual == expected

  puts "#{what}: #{actual.inspect}, not #{expected.inspect}"
  $failures += 1
end

def raises(text)
  equal(yield, text, 'an error')
rescue Redis::CommandError => error
  equal(error.message, text, 'an error') unless error.message.include?(text)
end

def check_plain(ports)
  a, b = [ports.first, ports.last].map { |port| Redis.new(port: port) }
  equal(a.ping, 'PONG', 'ping')
  equal(a.set('key', 'value'), 'OK', 'set')
  equal(b.get('key'), 'value', 'get')
  equal(b.get('absent'), nil, 'get of nothing')
  equal(a.set('key', 'other', nx: true), false, 'set if absent')
  equal(a.set('key', 'new', ex: 100, get: true), 'value', 'set and get')
  equal(b.ttl('key').positive?, true, 'ttl')
  equal(a.persist('key'), true, 'persist')
  equal(b.ttl('key'), -1, 'ttl of a key that stays')
  equal(a.mset('m:1', 1, 'm:2', 'two'), 'OK', 'mset')
  equal(b.mapped_mget('m:1', 'absent', 'm:2'),
        { 'm:1' => '1', 'absent' => nil, 'm:2' => 'two' }, 'mapped_mget')
  equal(a.incrby('count', 5), 5, 'incrby')
  equal(b.incrbyfloat('float', 0.5), 0.5, 'incrbyfloat')
  equal(a.exists?('key'), true, 'exists?')
  equal(b.del('m:1', 'm:2', 'absent'), 2, 'del')
  equal(a.info['redis_mode'], 'standalone', 'info')
  raises('not an integer') { a.incr('key') }
  equal(a.blpop('list', timeout: 0.01), nil, 'blpop')
  bytes = (0..255).to_a.pack('C*')
  equal(a.set('bytes', bytes), 'OK', 'set of bytes')
  equal(b.get('bytes').b, bytes, 'get of bytes')

  replies = a.pipelined { |pipeline| 200.times { pipeline.incr('pipelined') } }
  equal(replies, (1..200).to_a, 'pipelined')
  found = b.scan_each(match: '*e*', count: 10).to_a.uniq.sort
  equal(found, %w[bytes key pipelined], 'scan_each')
  check_transactions(a, b)
end

def check_transactions(a, b)
  replies = a.multi do |transaction|
    transaction.set('t', 1)
    transaction.incr('t')
    transaction.get('t')
  end
  equal(replies, ['OK', 2, '2'], 'multi')
  reply = a.watch('t') do
    b.set('t', 5)
    a.multi { |transaction| transaction.set('t', 6) }
  end
  equal(reply, nil, 'multi when a watched key has changed')
  equal(a.get('t'), '5', 'the watched key')
end

# DBSIZE tells what one replica holds: the last writes may take a moment to reach it.
def check_count(cluster, expected)
  deadline = Time.now + 10
  begin
    count = cluster.dbsize
  end while count != expected && Time.now < deadline
  equal(count, expected, 'the keys of all masters')
end

def check_cluster(ports, is_filling)
  cluster = Redis.new(cluster: ports.map { |port| "redis://127.0.0.1:#{port}" })
  keys = (1..300).map { |index| "key:#{index}" }
  keys.each { |key| equal(cluster.set(key, key), 'OK', "set #{key}") } if is_filling
  keys.each { |key| equal(cluster.getset(key, key), key, "getset #{key}") }
  replies = cluster.pipelined { |pipeline| 10.times { pipeline.get('key:1') } }
  equal(replies, ['key:1'] * 10, 'pipelined')
  # The client adds up what all masters tell.
  check_count(cluster, keys.size)
  equal(cluster.keys('key:*').sort, keys.sort, 'keys')
  equal(cluster.scan_each(match: 'key:*', count: 50).to_a.sort, keys.sort, 'scan_each')
end

mode, *ports = ARGV
mode == 'plain' ? check_plain(ports.map(&:to_i)) : check_cluster(ports, mode == 'fill')
exit($failures.zero?)
