# frozen_string_literal: true

require_relative 'test_helper'

# What is particular to a guard with checked transactions. The other tests for a guarded database run against it too.
class CheckedTest < ActiveSupport::TestCase
  include Guarded

  STALE = Fencedlock::StaleSnapshot

  def connection = Item.connection

  # On PostgreSQL, a check travels with its statement and is not logged.
  module CountedChecks
    def fencedlock_preceding(sql)
      ActiveSupport::Notifications.instrument('check.test', sql:)
      super
    end
  end
  Fencedlock::Pipeline.prepend(CountedChecks)

  def checks(&block)
    statements = []
    ActiveSupport::Notifications.subscribed(->(*, payload) { statements << payload[:sql] }, /\A(sql.active_record|check.test)\z/, &block)
    statements.grep(/fencedlock\.(enter|begin_checked|"lock:\h+:enter")/).size
  end

  test 'a transaction is checked once, and again for a new claim' do
    hold do
      assert_equal(1, checks { Item.transaction { 3.times { create('held') && items.update_all(note: 'a; commit') } } })
      assert_equal(2, checks { Item.transaction(isolation: :read_committed) { create('outer') && hold_other { create('inner') } } })
      assert_equal(2, checks { 2.times { items.delete_all } })
    end
    assert_equal(0, checks { create('web') })
  end

  test 'a failed statement in autocommit mode leaves no transaction' do
    hold { assert_raises(ActiveRecord::StatementInvalid) { connection.execute('insert into missing values (1)') } }
    connection.execute(insert('web'))
    assert_equal(1, elsewhere { ArchivedItem.where(run: key).count })
  end

  test 'with_raw_connection is checked' do
    write = ->(note) { Fencedlock.with_raw_connection { |raw| create('nested') && raw.query(insert(note)) } }
    hold { write.call('held') }
    after_takeover { assert_raises(LOST) { write.call('stale') } }
    assert_equal %w[nested held], rows.map(&:first)
  end

  test 'a rollback through the raw connection does not end the check' do
    assert_raises(LOST) do
      hold do
        Item.transaction do
          raw = connection.raw_connection
          create('undone')
          raw.query('rollback and chain')
          take_over
          create('stale')
        end
      end
    end
    assert_empty rows
  end

  test 'a database without a guard works in a hold, and is reported' do
    ArchivedItem.establish_connection(ENV.fetch('UNGUARDED_URL'))
    other = ArchivedItem.connection
    work = -> { other.transaction(isolation: :serializable) { other.select_value('select 1') } && other.execute('drop table if exists missing') }
    assert_raises(IDLE) { hold(require_check: true) { work.call } }
    hold { work.call }
    assert_equal 1, log.scan("statements on the database #{other.current_database} are not fenced").size
  ensure
    ArchivedItem.establish_connection(:archive)
  end

  test 'another pool of the guarded database is checked' do
    after_takeover { assert_raises(LOST) { ArchivedItem.create!(run: key) } }
    assert_empty rows
  end

  if Item.connection.adapter_name == 'PostgreSQL'
    test 'SQL text cannot end the check unseen' do
      Item.transaction do
        connection.execute('savepoint early')
        hold { items.delete_all }
        assert_raises(Fencedlock::Error) { connection.execute("rollback to early; #{insert('unchecked')}") }
        connection.execute('select 1; rollback to early')
        take_over
        assert_raises(LOST) { create('stale') }
        raise ActiveRecord::Rollback
      end
      hold do
        assert_raises(Fencedlock::Error) { connection.execute("select 1; end; #{insert('unchecked')}") }
        assert_raises(Fencedlock::Error) { Item.transaction { connection.execute('select 1; end') && create('unchecked') } }
      end
      assert_empty rows
    end
  else
    test 'the commit of a single statement keeps its id and row count' do
      hold do
        id = connection.insert(insert('first'))
        assert_equal [[id], 1], [items.ids, connection.exec_update("update items set note = 'changed' where id = #{id}")]
        connection.execute(insert('second'))
        assert_equal [connection.raw_connection.last_id], items.where(note: 'second').ids
        assert_equal 0, items.where(note: 'none').delete_all
      end
      assert_equal 2, items.delete_all
    end

    test 'a single statement leaves autocommit mode and no claim, however it ends' do
      raw = connection.raw_connection
      state = -> { raw.query('select @@autocommit, @fencedlock_claim', as: :array).first }
      interrupt = ->(*, payload) { raise Interrupt if payload[:sql].include?('begin_checked') }
      hold do
        connection.execute(insert('held'))
        assert_equal [1, nil], state.call
        assert_raises(Interrupt) { ActiveSupport::Notifications.subscribed(interrupt, 'sql.active_record') { connection.execute(insert('interrupted')) } }
        assert_equal [1, nil], state.call
      end
      after_takeover do
        assert_raises(LOST) { connection.execute(insert('stale')) }
        assert_equal [1, nil], state.call
      end
      assert_equal ['held'], rows.map(&:first)
    end

    test 'raw_connection has the claim for triggers after a failed statement, and keeps it' do
      claim = ->(raw) { raw.query('select @fencedlock_claim', as: :array).first.first }
      hold do
        assert_raises(ActiveRecord::StatementInvalid) { connection.execute('insert into missing values (1)') }
        refute_nil claim.call(connection.raw_connection)
      end
      hold do
        raw = connection.raw_connection
        2.times { connection.execute(insert('held')) }
        refute_nil claim.call(raw)
      end
    end

    test 'raw_connection keeps the claim for triggers after a refusal' do
      after_takeover do
        raw = connection.raw_connection
        assert_raises(LOST) { connection.execute(insert('stale')) }
        refute_nil raw.query('select @fencedlock_claim', as: :array).first.first
      end
    end

    test 'a quoted autocommit is rejected too' do
      hold { ['set `autocommit` = 0', 'SET @@session.`AUTOCOMMIT`:=1'].each { |sql| assert_raises(Fencedlock::Error) { connection.execute(sql) } } }
    end

    test 'raw_connection outside a transaction is reported' do
      hold { connection.raw_connection }
      assert_match(/raw_connection was called in a hold .*checked_test\.rb/, log)
    end

    test 'a statement is checked after a procedure has committed' do
      connection.execute("create procedure commit_#{key}() commit")
      work = -> { Item.transaction { create('held') && connection.execute("call commit_#{key}()").then { take_over } && create('stale') } }
      assert_raises(LOST) { hold(allow_procedures: true) { work.call } }
      assert_equal ['held'], rows.map(&:first)
    end

    test 'a statement is checked after an error has rolled its transaction back' do
      connection.execute("create procedure fail_#{key}() begin rollback; signal sqlstate '45000'; end")
      fail_and_write = -> { assert_raises(ActiveRecord::StatementInvalid) { connection.execute("call fail_#{key}()") } && take_over && create('stale') }
      assert_raises(LOST) { hold(allow_procedures: true) { Item.transaction { create('undone') && fail_and_write.call } } }
      assert_empty rows
    end

    test 'a transaction that Active Record did not begin is not committed' do
      raw = connection.raw_connection
      ['begin', 'set autocommit = 0'].each do |statement|
        hold do
          items.delete_all
          [statement, insert('undone')].each { |sql| raw.query(sql) }
          assert_includes assert_raises(Fencedlock::Error) { items.count }.message, 'transaction API'
        ensure
          ['rollback', 'set autocommit = 1'].each { |sql| raw.query(sql) }
        end
      end
      assert_empty rows
    end

    test 'a connection is asked for an unseen transaction only after a statement that may have begun one' do
      ArchivedItem.establish_connection(:archive)
      fresh = ArchivedItem.connection
      questions = 0
      count = ->(*, payload) { questions += 1 if payload[:sql].include?('@@autocommit') }
      ActiveSupport::Notifications.subscribed(count, 'sql.active_record') { 2.times { hold { 2.times { fresh.execute(insert('held')) } } } }
      assert_equal 1, questions

      ['set autocommit = 0', insert('undone')].each { |sql| fresh.execute(sql) }
      hold { assert_includes assert_raises(Fencedlock::Error) { fresh.execute(insert('later')) }.message, 'transaction API' }
      assert_equal ['held'] * 4, notes
    ensure
      ArchivedItem.establish_connection(:archive)
    end

    test "the transaction's own isolation level decides whether its snapshot may be stale" do
      work = ->(isolation) { Item.transaction(isolation:) { Item.uncached { items.count } && hold { create(isolation) } } }
      work.call(:read_committed)
      assert_raises(STALE) { work.call(nil) }
      assert_raises(STALE) do
        Item.transaction { Item.first.then { connection.execute('set session transaction isolation level read committed') }.then { hold { create('stale') } } }
      end
      work.call(nil)
      %i[repeatable_read serializable].each { |isolation| assert_raises(STALE) { work.call(isolation) } }
      assert_equal ['read_committed', nil], rows.map(&:first)
    ensure
      connection.reconnect!
    end

    if Item.connection.mariadb?
      test 'a write with settings of its own is checked' do
        create('first')
        after_takeover { assert_raises(LOST) { connection.execute("set statement sql_notes = 1 for delete from items where run = '#{key}'") } }
        assert_equal [['first', '']], rows
      end
    end

    test 'a procedure needs the permission of each hold and claim around it' do
      call = -> { connection.execute("call add_item('#{key}', 'called')") }
      hold(allow_procedures: true) do |fence|
        call.call
        hold_other { assert_includes assert_raises(Fencedlock::Error, &call).message, 'allow_procedures' }
        elsewhere do |other|
          Fencedlock.with_claim(fence.claim) { assert_raises(Fencedlock::Error) { other.execute('call missing()') } }
          Fencedlock.forwarded(REPORT, fence.claim, allow_procedures: true) { other.execute("call add_item('#{key}', 'forwarded')") }
        end
      end
      assert_equal %w[called forwarded], notes
    end

    test 'a migration is rejected in a hold' do
      error = hold { assert_raises(Fencedlock::Error) { connection.create_table("table_#{key}") } }
      assert_includes error.message, 'outside the hold'
      assert_not connection.table_exists?("table_#{key}")
    end

    test 'text that may commit is recognised' do
      kinds = {
        plain: ["set @a = 'autocommit'", '(select 1) union (select 2)', "# a; b\nselect 1 -- c; d", 'set statement a = 1 for update b set c = 1', 'select 1;'],
        call: ['CALL a()', 'select 1; call a()'],
        control: ['commit;', '/* a */ rollback to b', 'start transaction'],
        may_commit: ['set autocommit = 1', '/*!50000 drop table a */', 'set statement a = 1 for truncate b', 'execute a', 'begin not atomic commit; end',
                     'select 1--1; commit', "xa start 'a'", "set password = 'a'", 'analyze table a']
      }
      assert_equal(kinds, kinds.values.flatten.group_by { |sql| Fencedlock::MysqlText.kind(sql) { true } })
      assert_equal :may_commit, Fencedlock::MysqlText.kind("select '\\'; commit; select '\\'") { false }
    end
  end
end
