# frozen_string_literal: true

require 'strscan'

module Fencedlock
  # Classifies the text of a statement, and writes literals. It reads bytes, because a statement may contain binary data.
  module SqlText
    BLANK = %r{(?:\s+|--[^\n]*\n|/\*.*?\*/)*+}m
    CONTROL = /\A#{BLANK}(?:
      (?<begin>begin(?!\s+not\b)|start\s+transaction)|(?<commit>commit)|
      (?<rollback_to>rollback(?:\s+(?:work|transaction))?\s+to)|(?<restart>rollback\s+and\s+chain)|(?<rollback>rollback)
    )\b/xi
    ENDING = /(commit|abort|rollback)(\s+(work|transaction))?\s*(;|\z)|(commit|abort|rollback)\b[^;]*;\s*\S/i
    DROPS_CLAIM = /\A#{BLANK}(begin|start|end)\b|(\A|;)#{BLANK}#{ENDING}/i
    MAINTENANCE = /\A#{BLANK}((vacuum|reindex|(create|drop)\s+(unique\s+)?index)\b[^;]*|
      alter\s+table\b[^;]*\sdetach\s+partition\b[^;]*\sconcurrently\s*);?\s*\z/xi
    # One query or write on PostgreSQL, which cannot end its transaction.
    PLAIN = /\A[\s(]*+(select|insert|update|delete|merge|with|values|table)\s[^;]*+;?\s*\z/i
    # One statement that neither reads nor writes rows. A parenthesis might call a function, and MariaDB's SET STATEMENT precedes any other.
    WITHOUT_ROWS = /\A#{BLANK}(set(?!#{BLANK}statement\b)|reset|show|use|lock|begin|start|savepoint|release|commit|end|rollback|abort)\b[^;(]*;?\s*\z/i
    CHAIN = /\A#{BLANK}(commit|rollback)(\s+work)?\s+and\s+chain\b/i
    SEVERAL = /;\s*\S/
    CONTINUES_AFTER_ENDING = /(\A|;)\s*(commit|end|rollback|abort|prepare\s+transaction)\b[^;]*;\s*\S/i
    # The END of such a function's body looks like a statement.
    ATOMIC_BODY = /\bbegin\s+atomic\s++(.*?;\s*+)??end\b/mi

    QUOTE_START = %r{--|/\*|['"]|(?<![0-9A-Za-z_$\x80-\xff])(?:[eE]'|\$(?:[A-Za-z_\x80-\xff][0-9A-Za-z_\x80-\xff]*+)?\$)}n
    QUOTE_REST = {
      '--' => /[^\n\r]*/,
      '"' => /[^"]*+"/,
      # Whether a backslash escapes the quote depends on standard_conforming_strings.
      "'" => /[^']*+(?<!\\)'/,
      "e'" => /(?:[^'\\]++|\\.|'')*+'/m
    }.freeze

    class << self
      # How a statement begins or ends a transaction: :begin, :commit, :rollback, :rollback_to, :restart or nil.
      # Since Rails 7.1, :restart replaces the rollback to a savepoint that would be a transaction's first statement.
      def control(sql)
        CONTROL.match(sql.b)&.named_captures&.compact&.keys&.first&.to_sym
      end

      def continues_after_ending?(code)
        CONTINUES_AFTER_ENDING.match?(code.gsub(ATOMIC_BODY, ''))
      end

      def without_rows?(sql)
        WITHOUT_ROWS.match?(sql.b)
      end

      # It has no character that a driver takes for a placeholder, and means the same under every setting.
      def postgres_literal(text)
        "E'#{text.dup.force_encoding(Encoding::UTF_8).gsub(%r{[^A-Za-z0-9_./=@-]}) { |character| format('\\U%08x', character.ord) }}'"
      end

      def mysql_literal(text)
        text.empty? ? 'NULL' : "x'#{text.unpack1('H*')}'"
      end

      # Empties PostgreSQL's literals and quoted names, and removes comments. From one without a certain end, everything counts as code.
      def code(sql)
        scanner = StringScanner.new(sql.b, fixed_anchor: true)
        parts = []
        position = 0
        while (opening = scanner.skip_until(QUOTE_START) && scanner.matched)
          before = scanner.string[position...(scanner.pos - opening.size)]
          break unless skip_quote(scanner, opening)

          parts << before << (['--', '/*'].include?(opening) ? ' ' : "''")
          position = scanner.pos
        end
        [*parts, scanner.string[position..]].join
      end

      private

      def skip_quote(scanner, opening)
        return skip_comment(scanner) if opening == '/*'
        return scanner.skip(QUOTE_REST.fetch(opening.downcase)) unless opening.start_with?('$')

        closing = scanner.string.index(opening, scanner.pos)
        scanner.pos = closing + opening.size if closing
      end

      def skip_comment(scanner)
        depth = 1
        depth += scanner.matched == '/*' ? 1 : -1 while depth.positive? && scanner.skip_until(%r{/\*|\*/})
        scanner.pos if depth.zero?
      end
    end
  end
end
