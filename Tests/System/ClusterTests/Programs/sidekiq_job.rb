require "sidekiq"

options = { url: "redis://127.0.0.1:#{ENV.fetch("PORT")}/1" }
Sidekiq.configure_server { |config| config.redis = options }
Sidekiq.configure_client { |config| config.redis = options }
Sidekiq.logger.level = Logger::WARN

class Record
  include Sidekiq::Worker

  def perform(number)
    File.write(ENV.fetch("LEDGER"), "#{number}\n", mode: "a")
  end
end
