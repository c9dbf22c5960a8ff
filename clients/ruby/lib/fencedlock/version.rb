# frozen_string_literal: true

module Fencedlock
  VERSION = '0.2.0'
end
