# frozen_string_literal: true

# Prints the statements and results of one program three times, with a form feed between them: without the gem, outside a hold, and in a hold with
# fencing off. The argument is the URL of a database without a guard.
require 'logger'
require 'active_record'

class Note < ActiveRecord::Base
  after_commit { puts "committed #{id}" }
  after_rollback { puts 'rolled back' }
end

def connection = Note.connection

STEPS = [
  -> { Note.create!(body: 'first').id },
  -> { Note.update_all(body: 'changed') },
  -> { Note.find(1).body },
  -> { Note.transaction { :idle } },
  -> { Note.transaction(isolation: :serializable) { Note.count } },
  -> { Note.transaction { Note.create! && Note.transaction(requires_new: true) { Note.create! && raise(ActiveRecord::Rollback) } } },
  -> { Note.transaction { Note.create!(id: 1) } },
  -> { connection.begin_transaction && Note.create! && connection.rollback_transaction && nil },
  -> { ['begin', "insert into notes (body) values ('text')", 'commit'].each { |sql| connection.execute(sql) } },
  -> { connection.add_column(:notes, :added, :integer) && nil },
  -> { connection.raw_connection.query('select count(*) from notes').to_a },
  -> { connection.reconnect!.then { Note.delete_all } }
].freeze

def transcript
  ActiveSupport::Notifications.subscribed(->(*, event) { puts event[:sql] unless event[:name] == 'SCHEMA' }, 'sql.active_record') do
    STEPS.each do |step|
      p step.call
    rescue ActiveRecord::ActiveRecordError => e
      p e.class
    end
  end
end

def prepare
  ActiveRecord::Base.establish_connection(ARGV.fetch(0))
  connection.create_table(:notes, force: true) { |table| table.string :body }
end

prepare
transcript
puts "\f"

require 'fencedlock'
prepare
transcript
puts "\f"

prepare
Fencedlock.hold('test/transcript', '', ->(&work) { work.call }) { transcript }
connection.drop_table(:notes)
