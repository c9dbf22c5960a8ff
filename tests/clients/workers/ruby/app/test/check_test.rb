# frozen_string_literal: true

require_relative 'test_helper'

# `Hold#check` with a plain pg or mysql2 connection.
class CheckTest < ActiveSupport::TestCase
  include Guarded

  setup do
    config = Item.connection_db_config.configuration_hash
    @driver = config[:adapter] == 'mysql2' ? Mysql2::Client.new(config) : PG.connect(ENV.fetch('SHOP_URL'))
    @sql = @driver.method(:query)
  end

  teardown { @driver.close }

  def transaction
    @sql.call('begin')
    yield.tap { @sql.call('commit') }
  end

  def write(fence, note) = fence.check(@sql) { @sql.call(insert(note)).then { fence.claim } }

  test 'a write carries the claim, and the next user of the connection does not' do
    claim = hold(require_check: true) { |fence| transaction { write(fence, 'held') } }
    @sql.call(insert('web'))
    assert_equal [['held', claim], ['web', '']], rows
  end

  test 'a stale write lands only without the check' do
    after_takeover do |fence|
      assert_raises(LOST) { transaction { write(fence, 'stale') } }
      @sql.call('rollback')
      transaction { @sql.call(insert('unchecked')) }
    end
    assert_equal [['unchecked', '']], rows
  end

  test 'a refusal that is rescued lets nothing commit' do
    fence = hold(&:itself)
    take_over
    transaction do
      @sql.call(insert('before'))
      assert_raises(LOST) { write(fence, 'stale') }
      assert_raises(StandardError) { @sql.call(insert('after')) }
    end
    @sql.call(insert('web'))
    assert_equal [['web', '']], rows
  end

  test 'it uses the claims of its hold in any thread' do
    outer, fence = hold { |first| [first.claim, hold_other(&:itself)] }
    Thread.new { transaction { write(fence, 'late') } }.join
    assert_equal [[outer, fence.claim].sort], (rows.map { |_, claims| claims.split.sort })
  end

  test 'the check of another hold does not remove the claim' do
    first = hold(&:itself)
    second = hold_other(&:itself)
    @sql.call('set session transaction isolation level read committed')
    transaction { first.check(@sql) { write(second, 'both') && @sql.call(insert('first')) } }
    assert_equal [true, true], (rows.map { |_, claims| claims.split.include?(first.claim) })
  end

  test 'a block that fails or is left early leaves no claim' do
    hold do |fence|
      transaction { assert_raises(IOError) { fence.check(@sql) { raise IOError } } }
      @sql.call(insert('web'))
      transaction { fence.check(@sql) { break } }
      @sql.call(insert('web'))
    end
    assert_equal [['web', '']] * 2, rows
  end

  if Item.connection.adapter_name == 'Mysql2'
    test 'a snapshot from before the take is refused' do
      work = ->(note) { transaction { @sql.call('select count(*) from unguarded') && hold { |fence| write(fence, note) } } }
      assert_raises(Fencedlock::StaleSnapshot) { work.call('stale') }
      @sql.call('rollback')
      hold { |fence| transaction { fence.check(@sql) { @sql.call('select count(*) from unguarded') } && write(fence, 'second check') } }
      @sql.call('set session transaction isolation level read committed')
      work.call('read committed')
      assert_equal ['second check', 'read committed'], rows.map(&:first)
    end

    test 'a takeover after the snapshot is no stale snapshot' do
      fence = hold(&:itself)
      transaction { write(fence, 'first') }
      @sql.call('start transaction with consistent snapshot')
      take_over
      assert_instance_of LOST, assert_raises(LOST) { write(fence, 'stale') }
    end

    unless HAS_TRIGGERS
      test 'a block that ends the transaction is reported, also if it is left early' do
        hold do |fence|
          works = [-> { fence.check(@sql) { @sql.call('drop table if exists missing') } }, -> { fence.check(@sql) { break @sql.call('commit') } }]
          works.each { |work| assert_includes assert_raises(Fencedlock::Error) { transaction(&work) }.message, 'ended inside check' }
        end
        @sql.call(insert('web'))
        assert_equal [['web', '']], rows
      end
    end
  else
    test 'a block that commits is reported' do
      error = assert_raises(Fencedlock::Error) { hold { |fence| transaction { fence.check(@sql) { @sql.call('commit') } } } }
      assert_includes error.message, 'ended inside check'
    end
  end

  test "it works in Active Record's own transaction" do
    hold { |fence| Item.transaction { create('before') && fence.check(Item.connection.method(:execute)) { create('checked') } } }
    assert_equal %w[before checked], rows.map(&:first)
  end

  test 'it needs a transaction, a function and a block' do
    hold do |fence|
      assert_includes assert_raises(Fencedlock::Error) { write(fence, 'autocommit') }.message, 'check needs an open transaction'
      assert_raises(ArgumentError) { fence.check(@driver) { flunk } }
      assert_raises(ArgumentError) { fence.check(@sql) }
    end
    assert_empty rows
  end
end
