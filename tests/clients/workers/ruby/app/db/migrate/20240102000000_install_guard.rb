# frozen_string_literal: true

class InstallGuard < ActiveRecord::Migration[6.1]
  def change
    install_fencedlock_guard 'test/report', worker_role: ENV.fetch('WORKER_ROLE', nil)
  end
end
