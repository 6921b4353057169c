package servers

import "database/sql"

// Query is Session.Try for a database without a server, such as a file of SQLite.
func Query(db *sql.DB, text string) ([][]string, error) {
	rows, err := db.Query(text)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	return readRows(rows)
}
