# frozen_string_literal: true

require 'set'

module Fencedlock
  # Tells from its text that a statement only reads. Whatever this cannot tell counts as a write.
  module Reads
    QUERY = /\A[\s(]*(select|with|values|table)\b/
    WRITING = /\b(insert|update|delete|merge|into|share)\b|;\s*\S/
    WITHOUT_ROWS = /\A\s*(savepoint|release|show|rollback(\s+(work|transaction))?\s+to|set\s+(local|transaction))\b[^;(]*[\s;]*\z/
    CALL = %r{([^\s(),=<>!+*/%|&:\[-]+)\s*\(}
    # The keywords and built-in functions that may precede a parenthesis. Any other function may write.
    HARMLESS = Set.new(%w[
                         all and any array as between by case cast distinct else except exists filter from having in index intersect join lateral like
                         limit materialized not offset on or over row select some then union using values when where abs array_agg avg char coalesce
                         concat count date date_trunc decimal extract greatest group_concat if ifnull json_agg json_build_object jsonb_agg
                         jsonb_build_object least length lower max min now nullif numeric rank round row_number string_agg substring sum timestamp
                         to_char trim upper varchar
                       ]).freeze

    # `code` is a statement without its literals, quoted names and comments.
    def self.read?(code)
      code = code.downcase
      WITHOUT_ROWS.match?(code) || (QUERY.match?(code) && !WRITING.match?(code) && code.scan(CALL).flatten.all?(HARMLESS))
    end
  end
end
