require "sidekiq"

Sidekiq.logger.level = Logger::WARN
Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
$stdout.sync = true

# Sidekiq drops the job that it holds if it cannot reach its server, so it needs another node.
sentinels = ENV.fetch("SENTINELS").split.map do |address|
  host, port = address.split(":")
  { host: host, port: Integer(port) }
end
# The timeout outlasts a stall. Otherwise the client resends commands that may have run.
connection = { url: "redis://mymaster", sentinels: sentinels, role: :master, timeout: 30 }
Sidekiq.configure_server { |config| config.redis = connection }
Sidekiq.configure_client { |config| config.redis = connection }

class Recorded
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |redis| redis.set("result:#{number}", "done", ex: 20) }
    $stdout.write("job #{number}\n")
  end
end

# Prints the jobs that the server has acknowledged. One in ten is scheduled for later.
def enqueue_forever
  (0..).each do |number|
    sleep 0.02
    (number % 10).zero? ? Recorded.perform_in(2, number) : Recorded.perform_async(number)
    puts "job #{number}"
  rescue Redis::BaseError => error
    warn error.message
  end
end
