# frozen_string_literal: true

require_relative '../config/environment'
require 'minitest/autorun'

module Holds
  REPORT = 'test/report'
  # A lock that has always just expired, so every worker gets it.
  FREE = ->(&work) { work.call }

  def key = @key ||= SecureRandom.hex

  def hold(lock = FREE, **options, &block) = Fencedlock.hold(REPORT, key, lock, **options, &block)

  def create(note, **attributes) = Item.create!(run: key, note:, **attributes)

  def items = Item.where(run: key)

  def log = Rails.root.join("log/#{Rails.env}.log").read
end

# For the tests against a guarded database.
module Guarded
  include Holds

  LOST = Fencedlock::LostOwnership
  IDLE = Fencedlock::NothingChecked
  HAS_TRIGGERS = ENV.fetch('GUARD') == 'triggers'

  # As in a request or job, the query cache is enabled.
  def run = Rails.application.executor.wrap { super }

  def rows = Item.uncached { items.order(:id).pluck(:note, :claim) }

  def insert(note) = "insert into items (run, note) values ('#{key}', '#{note}')"

  def notes = rows.map(&:first)

  # A thread that is no part of the current holds.
  def unrelated(&block) = Fencedlock.detach { Thread.new(&block) }.tap { |thread| thread.report_on_exception = false }

  def elsewhere(&block) = unrelated { ArchivedItem.connection_pool.with_connection(&block) }.value

  def take_over
    key
    elsewhere { hold(database: ArchivedItem, &:claim) }
  end

  # The block runs in a hold that is lost, and whose end reports that.
  def after_takeover(**options)
    error = assert_raises(LOST) { hold(**options) { |fence| take_over && yield(fence) } }
    assert_includes error.message, 'was lost before it ended'
  end

  def hold_other(**options, &block) = Fencedlock.hold(REPORT, "#{key}2", FREE, **options, &block)
end
