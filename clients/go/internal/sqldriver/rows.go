package sqldriver

import (
	"database/sql/driver"
	"io"
	"reflect"
)

// rows calls finish once: after the last row or an error, so that sql.Rows.Err reports a failed commit, or else in Close.
type rows struct {
	driver.Rows
	finish Finish
}

// scanningRows keep the destinations that only the driver can fill, such as pgx's slices.
type scanningRows struct {
	*rows
	scanner driver.RowsColumnScanner
}

func wrapRows(inner driver.Rows, finish Finish) driver.Rows {
	wrapped := &rows{Rows: inner, finish: finish}
	if scanner, ok := inner.(driver.RowsColumnScanner); ok {
		return scanningRows{wrapped, scanner}
	}
	return wrapped
}

func (r scanningRows) NextRow() error { return r.advancedInSet(r.scanner.NextRow()) }

func (r scanningRows) ScanColumn(ctx driver.ScanContext, index int, dest any) error {
	return r.scanner.ScanColumn(ctx, index, dest)
}

func (r *rows) Next(dest []driver.Value) error { return r.advancedInSet(r.Rows.Next(dest)) }

// advancedInSet takes the outcome of a step to the next row. The end of a result set is not that of the statement if another follows.
func (r *rows) advancedInSet(err error) error {
	if err == io.EOF && r.HasNextResultSet() {
		return err
	}
	return r.advanced(err)
}

func (r *rows) HasNextResultSet() bool {
	sets, ok := r.Rows.(driver.RowsNextResultSet)
	return ok && r.finish != nil && sets.HasNextResultSet()
}

func (r *rows) NextResultSet() error {
	if sets, ok := r.Rows.(driver.RowsNextResultSet); ok && r.finish != nil {
		return r.advanced(sets.NextResultSet())
	}
	return r.advanced(io.EOF)
}

// advanced takes the outcome of a step to the next row or result set.
func (r *rows) advanced(err error) error {
	if err == nil {
		return nil
	}
	failure := err
	if err == io.EOF {
		failure = nil
	}
	if failure = r.close(failure); failure != nil {
		return failure
	}
	return err
}

func (r *rows) Close() error { return r.close(nil) }

func (r *rows) close(failure error) error {
	finish := r.finish
	if finish == nil {
		return failure
	}
	r.finish = nil
	if err := r.Rows.Close(); failure == nil {
		failure = err
	}
	return finish(failure)
}

// The remaining methods forward the optional interfaces of driver.Rows, with the defaults of database/sql.

func (r *rows) ColumnTypeScanType(index int) reflect.Type {
	if typed, ok := r.Rows.(driver.RowsColumnTypeScanType); ok {
		return typed.ColumnTypeScanType(index)
	}
	return reflect.TypeFor[any]()
}

func (r *rows) ColumnTypeDatabaseTypeName(index int) string {
	if typed, ok := r.Rows.(driver.RowsColumnTypeDatabaseTypeName); ok {
		return typed.ColumnTypeDatabaseTypeName(index)
	}
	return ""
}

func (r *rows) ColumnTypeLength(index int) (int64, bool) {
	if typed, ok := r.Rows.(driver.RowsColumnTypeLength); ok {
		return typed.ColumnTypeLength(index)
	}
	return 0, false
}

func (r *rows) ColumnTypeNullable(index int) (bool, bool) {
	if typed, ok := r.Rows.(driver.RowsColumnTypeNullable); ok {
		return typed.ColumnTypeNullable(index)
	}
	return false, false
}

func (r *rows) ColumnTypePrecisionScale(index int) (int64, int64, bool) {
	if typed, ok := r.Rows.(driver.RowsColumnTypePrecisionScale); ok {
		return typed.ColumnTypePrecisionScale(index)
	}
	return 0, 0, false
}
