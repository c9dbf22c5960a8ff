# frozen_string_literal: true

class CreateItems < ActiveRecord::Migration[6.1]
  def change
    create_table(:items) { |table| table.string :run, :note }
  end
end
