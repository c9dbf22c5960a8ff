package fencedpgx

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"fencedlock.dev/clients/go/internal/postgres"
)

// rows calls finish once, when they are closed.
type rows struct {
	pgx.Rows
	finish func(error) error
	err    error
}

func (r *rows) Next() bool {
	if r.Rows.Next() {
		return true
	}
	r.Close()
	return false
}

func (r *rows) Close() {
	r.Rows.Close()
	if r.finish != nil {
		r.err, r.finish = r.finish(r.Rows.Err()), nil
	}
}

func (r *rows) Err() error {
	if r.err != nil {
		return r.err
	}
	return postgres.Classify(r.Rows.Err())
}

// failedRows exists because callers of pgx may ignore the error of Query and read it from the rows.
type failedRows struct{ err error }

func (failedRows) Close()                                       {}
func (failedRows) Next() bool                                   { return false }
func (failedRows) CommandTag() pgconn.CommandTag                { return pgconn.CommandTag{} }
func (failedRows) FieldDescriptions() []pgconn.FieldDescription { return nil }
func (failedRows) RawValues() [][]byte                          { return nil }
func (failedRows) Conn() *pgx.Conn                              { return nil }
func (failedRows) TypeMap() *pgtype.Map                         { return nil }
func (r failedRows) Err() error                                 { return r.err }
func (r failedRows) Scan(...any) error                          { return r.err }
func (r failedRows) Values() ([]any, error)                     { return nil, r.err }

type row struct{ rows pgx.Rows }

func (r row) Scan(dest ...any) error {
	_, err := pgx.CollectOneRow(r.rows, func(first pgx.CollectableRow) (struct{}, error) { return struct{}{}, first.Scan(dest...) })
	return err
}

// batchResults calls finish once, in Close. Without inner, the batch was not sent.
type batchResults struct {
	inner  pgx.BatchResults
	finish func(error) error
	err    error
}

func (b *batchResults) Exec() (pgconn.CommandTag, error) {
	if b.inner == nil {
		return pgconn.CommandTag{}, b.err
	}
	tag, err := b.inner.Exec()
	return tag, postgres.Classify(err)
}

func (b *batchResults) Query() (pgx.Rows, error) {
	if b.inner == nil {
		return failedRows{err: b.err}, b.err
	}
	inner, err := b.inner.Query()
	return &rows{Rows: inner, finish: postgres.Classify}, postgres.Classify(err)
}

func (b *batchResults) QueryRow() pgx.Row {
	result, _ := b.Query()
	return row{result}
}

// Tx is nil, because a claimed batch may not begin a transaction.
func (*batchResults) Tx() pgx.Tx { return nil }

func (b *batchResults) Close() error {
	if b.finish != nil {
		b.err, b.finish = b.finish(b.inner.Close()), nil
	}
	return b.err
}

// plainBatchResults belong to a batch without claims. That can begin a transaction, in which a hold may follow.
type plainBatchResults struct {
	pgx.BatchResults
	begun pgx.Tx
}

func (b plainBatchResults) Tx() pgx.Tx { return b.begun }

func (s statements) wrapBegunTx(ctx context.Context, results pgx.BatchResults) pgx.BatchResults {
	if modern, ok := results.(interface{ Tx() pgx.Tx }); ok && modern.Tx() != nil {
		return plainBatchResults{results, s.newTx(ctx, modern.Tx())}
	}
	return results
}
