require "benchmark"
require "sidekiq"

Sidekiq.configure_client { |config| config.redis = { size: 16 } }
Sidekiq.logger.level = Logger::WARN

class Empty
  include Sidekiq::Worker

  def perform; end
end

# Returns the seconds that it took.
def enqueue(count, threads)
  Benchmark.realtime do
    Array.new(threads) { Thread.new { (count / threads).times { Empty.perform_async } } }.each(&:join)
  end
end
