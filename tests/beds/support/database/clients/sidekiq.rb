# Prints 42 once a Sidekiq process on REDIS_URL has run a job and registered its heartbeat.
require "sidekiq/cli"
require "sidekiq/api"

class Multiply
  include Sidekiq::Worker
  sidekiq_options queue: "mail"

  def perform(first, second)
    sleep 0.1 until Sidekiq::ProcessSet.new(false).any? { |process| process["pid"] == Process.pid }
    puts first * second
    $stdout.flush
    exit!(0)
  end
end

Sidekiq.logger = Logger.new($stderr, level: :error)
Multiply.perform_async(6, 7)
cli = Sidekiq::CLI.instance
cli.parse(["-q", "mail", "-c", "2", "-r", __FILE__])
cli.run(boot_app: false)
