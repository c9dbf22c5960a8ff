    -- In MySQL, this privilege lets it name any account without SYSTEM_USER. Only triggers need it.
    elseif version() like '8.0.%' or version() like '8.1.%' then
      grant process /*!80029 , set_user_id */ on *.* to @operator@; -- only in MySQL before 8.2
    else
      grant process /*!80029 , set_any_definer */ on *.* to @operator@; -- only in MySQL since 8.2
