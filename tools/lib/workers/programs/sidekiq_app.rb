# The job and the producer of jobs.py, for Sidekiq.
require "sidekiq"

Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
$stdout.sync = true

SECONDS = 0.2
TICKS_MAX = 10_000

class Job
  include Sidekiq::Worker

  def perform(job)
    sleep SECONDS
    File.write("runs", "#{job}\n", mode: "a")
  end
end

def produce
  served = ""
  TICKS_MAX.times do |tick|
    phase = File.read("phase")
    if phase == "busy" || phase != served
      Job.perform_async("#{phase}-#{tick}")
      puts "enqueued #{phase}-#{tick}"
      served = phase
    end
  rescue Redis::BaseError => error
    puts "error #{error.inspect}"
  ensure
    sleep SECONDS
  end
end
