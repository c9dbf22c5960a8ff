# frozen_string_literal: true

module Fencedlock
  VERSION = '0.1.2'
end
