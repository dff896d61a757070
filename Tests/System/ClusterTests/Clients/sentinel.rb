# redis-rb writes to the master and reads from replicas: sentinel.rb PORT...
require "redis"

sentinels = ARGV.map { |port| { host: "127.0.0.1", port: Integer(port) } }
connect = ->(role) { Redis.new(url: "redis://mymaster", sentinels: sentinels, role: role) }
connect.(:master).set("ruby", "value")
8.times { abort "a replica has not returned the value" if connect.(:slave).get("ruby") != "value" }
