select cast(conv(left(sha2(concat_ws(' ', @@hostname, @@port, (cast(s.variable_value as decimal(30)) - unix_timestamp() + 18446744073709551616) % 4294967296), 256), 12), 16, 10) as unsigned)
        into @fencedlock_process from information_schema.global_status s where s.variable_name = 'Uptime' limit 1
