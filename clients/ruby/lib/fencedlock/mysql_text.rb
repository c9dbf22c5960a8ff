# frozen_string_literal: true

module Fencedlock
  # Tells what MySQL text does to an open transaction. It lists what is known to leave one open, because the server commits before most other statements.
  module MysqlText
    PLAIN = /\A\s*(\(|(select|insert|update|delete|replace|with|values|table|do|show|explain|describe|desc|use|savepoint|release|signal|get|handler|checksum|
      load\s+(data|xml)|(create(\s+or\s+replace)?|drop)\s+temporary\s+table|set(?!\s+(password|statement|default)\b|.*\bautocommit\b))\b)/mix
    CALL = /\A\s*call\b/i
    CONTROL = /\A\s*(begin(?!\s+not\b)|start\s+transaction|commit|rollback)\b/i
    # MariaDB's prefix for the settings of one statement.
    SETTINGS = /\A\s*set\s+statement\b.*?\bfor\b/mi

    # The server runs the text of a comment that begins with /*! or /*M!, so only its delimiters are removed.
    COMMENT = %r{`[^`]*+`|\#[^\n]*|--(?=\s|\z)[^\n]*|/\*M?!\d*|/\*.*?\*/|\*/(?!\*)}m
    WITH_ESCAPES = /'(?:[^'\\]++|\\.)*+'|"(?:[^"\\]++|\\.)*+"|#{COMMENT}/m
    WITHOUT_ESCAPES = /'[^']*+'|"[^"]*+"|#{COMMENT}/
    QUOTED_AUTOCOMMIT = /(?<!(?<!@)@)[`"]autocommit[`"](?=\s*:?=)/i
    # Most text needs no closer look.
    SIMPLE = /\A\s*(select|insert|update|delete)\s[^;]*+\z/i

    class << self
      # Returns :plain if the transaction stays open, :call if a procedure decides, :control for one BEGIN, COMMIT or ROLLBACK, and otherwise
      # :may_commit. The block tells whether a backslash escapes a quote.
      def kind(sql, &has_escapes)
        return :plain if SIMPLE.match?(sql.b)

        statements = split(sql, has_escapes.call)
        return :control if statements.one? && CONTROL.match?(statements.first)

        others = statements.map { |statement| statement.sub(SETTINGS, '') }.grep_v(PLAIN)
        return :plain if others.empty?

        others.all?(CALL) ? :call : :may_commit
      end

      # Empties literals and quoted names, and removes comments.
      def code(sql, has_escapes)
        sql.b.gsub(has_escapes ? WITH_ESCAPES : WITHOUT_ESCAPES) { |part| part.start_with?("'", '"', '`') ? "''" : ' ' }
      end

      private

      # A quoted `autocommit` is repeated after its quotes, so that it is not removed with them.
      def split(sql, has_escapes)
        sql.b.gsub(QUOTED_AUTOCOMMIT) { |name| "#{name} autocommit" }.gsub(has_escapes ? WITH_ESCAPES : WITHOUT_ESCAPES, ' ').split(';').grep(/\S/)
      end
    end
  end
end
