@identify_once@
    select g.id, if(g.is_removed, 0, f.epoch), if(g.is_removed, 0, i.ticket_mask), g.is_removed or @is_live@ into its_guard, issued, mask, is_current
      from fencedlock.guards g join fencedlock.fences f on f.guard = g.id left join fencedlock.active_incarnations i on i.guard = g.id
     where g.key_lock = of_lock;
    @read_mask@
