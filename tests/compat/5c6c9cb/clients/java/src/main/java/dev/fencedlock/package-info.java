/**
 * Adds fencing tokens to the locks that an application already has.
 *
 * <pre>{@code
 * var dataSource = new FencedDataSource(hikari);
 * var fences = new Fences(dataSource);
 * try (var fence = fences.hold("prod/report", id, RedissonLocks.of(redisson.getLock("report:" + id)))) {
 *     rebuild(dataSource, id);
 * }
 * }</pre>
 */
package dev.fencedlock;
