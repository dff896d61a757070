require "sidekiq"

Sidekiq.logger.level = Logger::WARN
Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)

class Counted
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis do |redis|
      redis.multi do |block|
        block.hincrby("runs", number, 1)
        block.incr("done")
      end
    end
  end
end

# Enqueues jobs until the server refuses writes, and returns how many it has accepted.
def enqueue_until_refused
  (0..).each do |number|
    Counted.perform_async(number)
    # It keeps pace with the test's counter, which slows down while the follower lags.
    count = Sidekiq.redis { |redis| redis.get("counter") }
    20.times do
      sleep 0.1
      break if Sidekiq.redis { |redis| redis.get("counter") != count && redis.llen("queue:default") < 12 }
    end
  rescue Redis::CommandError => error
    raise unless error.message.match?(/NOREPLICAS|EXECABORT/)
    return number
  end
end
