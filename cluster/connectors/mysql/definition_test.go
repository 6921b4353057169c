package mysql

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// definitions has, for each statement, the tables that it changes without rows: with - where rows may be gone.
var definitions = map[string]string{
	"DROP TABLE IF EXISTS a , x . b":                                        "-d.a -x.b",
	"DROP TEMPORARY TABLE a":                                                "",
	"DROP DATABASE x":                                                       "-x.",
	"CREATE TABLE a ( n int DEFAULT 1 )":                                    "",
	"CREATE OR REPLACE TABLE a ( n int )":                                   "-d.a",
	"CREATE OR REPLACE VIEW a AS SELECT 1":                                  "",
	"RENAME TABLE a TO b , `c``` TO a":                                      "-d.a -d.b -d.c` -d.a",
	"ALTER TABLE a RENAME TO x . b":                                         "-d.a -x.b",
	"ALTER TABLE a RENAME INDEX i TO j , ADD KEY ( n , m )":                 "",
	"ALTER TABLE a ADD n int , ADD COLUMN m int DEFAULT NULL":               "",
	"ALTER TABLE a ADD n int COMMENT 'it\\'s,DEFAULT'":                      "",
	"ALTER TABLE a ADD n decimal ( 4 , 2 ) NOT NULL":                        "d.a",
	"ALTER TABLE a ADD ( n int , m int DEFAULT 0 )":                         "d.a",
	"ALTER TABLE a ADD COLUMN IF NOT EXISTS n int":                          "",
	"ALTER TABLE a ADD n int AS ( m + 1 )":                                  "d.a",
	"ALTER TABLE a CHANGE n n bigint , DROP m , ALTER k SET DEFAULT 1":      "",
	"ALTER TABLE a CHANGE COLUMN n m int":                                   "d.a",
	"ALTER TABLE a RENAME COLUMN n TO m":                                    "d.a",
	"ALTER IGNORE TABLE a ADD UNIQUE ( n )":                                 "-d.a",
	"ALTER TABLE a ADD PARTITION ( PARTITION p VALUES LESS THAN ( 9 ) )":    "",
	"ALTER TABLE a DROP PARTITION p , q":                                    "-d.a",
	"ALTER TABLE a EXCHANGE PARTITION p WITH TABLE b":                       "-d.a -d.b",
	"ALTER TABLE a CONVERT TO CHARACTER SET utf8mb4 , ALGORITHM = COPY":     "",
	"ALTER TABLE a ALGORITHM = INSTANT , ADD n int DEFAULT 1 , LOCK = NONE": "d.a",
}

func changed(sql string) string {
	var tables []string
	for _, e := range effectsOf(sql, "d") {
		tables = append(tables, map[bool]string{true: "-"}[e.Removed]+e.table.String())
	}
	return strings.Join(tables, " ")
}

// Goal: what a statement of DDL does to rows is found, however it is spaced. Method: a table, with seeded spaces and comments.
func TestEffectsOfDefinitions(t *testing.T) {
	gaps := []string{" ", "\n\t", " /* DROP, */ ", " -- DEFAULT 1\n", " # x\n"}
	for sql, want := range definitions {
		for seed := range uint64(50) {
			random, spaced := rand.New(rand.NewPCG(seed, 0)), ""
			for word := range strings.FieldsSeq(sql) {
				if len(word) == 1 && strings.Contains("(),.=", word) && seed%2 == 0 {
					spaced = strings.TrimSuffix(spaced, " ") + word
				} else if spaced += word + " "; seed > 1 {
					spaced += gaps[random.IntN(len(gaps))]
				}
			}
			if got, want := fmt.Sprint(alteredColumnsOf(spaced, "d")), fmt.Sprint(alteredColumnsOf(sql, "d")); got != want {
				t.Fatalf("seed %d: %q alters %s, not %s", seed, spaced, got, want)
			}
			if got := changed(spaced); got != want {
				t.Fatalf("seed %d: %q changes %q, not %q", seed, spaced, got, want)
			}
		}
	}
	if got := changed("/*!40000 DROP TABLE a */"); got != "-d.a" {
		t.Errorf("a comment with a version changes %q", got)
	}
}

// Goal: only a change of type that keeps every value passes without a warning. Method: a table.
func TestKeepsValues(t *testing.T) {
	for pair, want := range map[string]bool{
		"int(11)>bigint": true, "int>decimal(20,2)": true, "decimal(4,1)>decimal(9,3)": true, "decimal(4,2)>decimal(9,1)": false,
		"varchar(5)>text": true, "varchar(5)>char(5)": false, "datetime(6)>datetime": false, "datetime>datetime(3)": true, "float>double": false,
		"enum('a')>enum('a','b')": true, "enum('a','b')>enum('a')": false, "int>varchar(9)": false,
		"enum('a','c')>enum('a','b','c')": true, "set('a','c')>set('c','a')": false,
	} {
		if from, to, _ := strings.Cut(pair, ">"); keepsValues(from, to) != want {
			t.Errorf("%s: not %v", pair, want)
		}
	}
}

// Goal: no statement makes the reader of definitions panic or loop. Method: fuzzing, from the table.
func FuzzDefinition(f *testing.F) {
	for sql := range definitions {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		alteredColumnsOf(sql, "d")
		isStrict([]byte(sql))
		for _, e := range effectsOf(sql, "d") {
			if e.Why == "" {
				t.Fatal(fmt.Sprint(e), "has no reason")
			}
		}
	})
}
