# redis-rb's cluster client while members change: steady.rb PORT...
require 'redis'

$stdout.sync = true
seeds = ARGV.map { |port| "redis://127.0.0.1:#{port}" }
cluster = nil
(0..).each do |turn|
  cluster ||= Redis.new(cluster: seeds, connect_timeout: 1, timeout: 2)
  30.times do |index|
    cluster.set("rb:#{index}", turn)
    abort "rb:#{index} is wrong" unless cluster.get("rb:#{index}") == turn.to_s
  end
  puts 'round'
rescue Redis::BaseError => e
  warn e.message
  cluster = nil
ensure
  sleep 0.2
end
