while locked <> '' do
        do release_lock(substring_index(locked, ',', 1));
        set locked = substring(locked, locate(',', locked) + 1);
      end while;
