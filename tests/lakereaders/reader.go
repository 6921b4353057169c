package lakereaders

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/integration"
)

const (
	callLimit = 3 * time.Minute // generous, because the machine may be busy
	stopLimit = 30 * time.Second
)

//go:embed python/*.py
var scripts embed.FS

// Catalog says how to reach a REST catalog and its tables' files. Only URI is required.
type Catalog struct {
	URI            string // without /v1
	Warehouse      string
	Token          string // a bearer token
	User, Password string // of basic authentication

	S3Endpoint, S3AccessKey, S3SecretKey string
}

// Column describes a column of a table.
type Column struct {
	Name string
	// Type is Iceberg's: long, decimal(9, 2), fixed[4], list<int>, map<string, int> or struct<a: int, b: date>. DuckDB gives its own.
	Type     string
	Required bool
}

// Reader is a running reader. Its methods block, and are safe for concurrent use. After an error that the reader itself reports, it
// can be used again.
type Reader struct {
	Name string // PyIceberg, DuckDB or Spark

	log       string // the path of what it prints
	turn      sync.Mutex
	requests  *json.Encoder
	output    *os.File
	responses *json.Decoder
}

// PyIceberg starts that reader until the test ends.
func PyIceberg(t testing.TB, c Catalog) *Reader {
	return start(t, "PyIceberg", "python/lakereaders", c)
}

// DuckDB starts that reader until the test ends. The catalog is attached as the database lake.
func DuckDB(t testing.TB, c Catalog) *Reader { return start(t, "DuckDB", "python/lakereaders", c) }

// Spark starts that reader until the test ends. The catalog is named lake.
func Spark(t testing.TB, c Catalog) *Reader { return start(t, "Spark", "python/spark", c) }

// Rows reads the snapshot that is current now. The rows are sorted by their JSON. filter is empty, or a condition that all readers
// understand, such as id >= 3 AND name = 'a'.
func (r *Reader) Rows(namespace, table, filter string) ([]map[string]any, error) {
	return r.sorted("rows", namespace, table, filter)
}

// RowsOfFile is Rows for the table of a metadata file, without the catalog. Only PyIceberg has it.
func (r *Reader) RowsOfFile(metadataFile, filter string) ([]map[string]any, error) {
	return r.sorted("rows_of_file", metadataFile, filter)
}

// RowsOfTag returns the rows of a tag or a branch in a metadata file. Only PyIceberg has it.
func (r *Reader) RowsOfTag(metadataFile, tag string) ([]map[string]any, error) {
	return r.sorted("rows_of_tag", metadataFile, tag)
}

// Columns describes the current schema.
func (r *Reader) Columns(namespace, table string) (columns []Column, err error) {
	err = r.call(&columns, "columns", namespace, table)
	return columns, err
}

// Files describes what a table's metadata refers to.
type Files struct {
	Sequence, Snapshots int      // the last sequence number, and the count of kept snapshots
	Manifests           int      // of the current snapshot
	Data, Deletes       []string // the URLs of its files
	Referenced          []string // the URLs of all files of all snapshots, and of the metadata files
}

// Files reads every manifest of every snapshot. Only PyIceberg has it.
func (r *Reader) Files(namespace, table string) (files Files, err error) {
	err = r.call(&files, "files", namespace, table)
	return files, err
}

// AddEqualityDeletes commits an equality delete file for a column's values in one data file of a table without partitions. Only Spark
// has it.
func (r *Reader) AddEqualityDeletes(namespace, table, column string) error {
	return r.call(new(any), "add_equality_deletes", namespace, table, column)
}

// SQL runs a statement, in which a table is lake.NAMESPACE.TABLE, and returns its rows in their order. Only DuckDB and Spark have it.
func (r *Reader) SQL(statement string) (rows []map[string]any, err error) {
	err = r.call(&rows, "sql", statement)
	return rows, err
}

func (r *Reader) sorted(method string, args ...string) ([]map[string]any, error) {
	var texts []json.RawMessage // the script sorts the members of objects
	if err := r.call(&texts, method, args...); err != nil {
		return nil, err
	}
	slices.SortFunc(texts, func(a, b json.RawMessage) int { return slices.Compare(a, b) })
	rows := make([]map[string]any, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal(text, &rows[i]); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func (r *Reader) call(into any, method string, args ...string) error {
	return r.exchange(map[string]any{"method": method, "args": args}, into)
}

func (r *Reader) exchange(request, into any) error {
	r.turn.Lock()
	defer r.turn.Unlock()
	var response struct {
		Result json.RawMessage
		Error  string
	}
	err := errors.Join(r.output.SetReadDeadline(time.Now().Add(callLimit)), r.requests.Encode(request))
	if err == nil {
		err = r.responses.Decode(&response) // its error lasts, so a late response is never taken for the next
	}
	switch {
	case err != nil:
		printed, _ := os.ReadFile(r.log)
		return fmt.Errorf("%s does not respond: %w\n%s", r.Name, err, printed[max(0, len(printed)-8000):])
	case response.Error != "":
		return fmt.Errorf("%s: %s", r.Name, response.Error)
	}
	return json.Unmarshal(response.Result, into)
}

// command runs a script in a folder of its own, without the proxies and the credentials of the environment.
func command(t testing.TB, tool, script string) *exec.Cmd {
	t.Helper()
	integration.Only(t)
	python := filepath.Join(os.Getenv("CI_TOOLS"), tool, "bin", "python")
	if _, err := os.Stat(python); err != nil {
		t.Skipf("%s is not in $CI_TOOLS; `.ci/install %[1]s` puts it there", tool)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, scripts); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(python, filepath.Join(dir, "python", script))
	cmd.Dir, cmd.Env = dir, []string{
		"PATH=" + os.Getenv("PATH"), "JAVA_HOME=" + javaOfSpark(), "HOME=" + dir, "TMPDIR=" + dir, "LANG=C.UTF-8", "TZ=UTC",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=us-east-1", "SPARK_LOCAL_IP=127.0.0.1", "PYSPARK_PYTHON=" + python,
	}
	return cmd
}

// javaOfSpark prefers Debian's Java 17. Iceberg has no runtime for a Spark after 4.1, and that does not run on Java 25.
func javaOfSpark() string {
	if homes, _ := filepath.Glob("/usr/lib/jvm/java-17-*"); len(homes) > 0 {
		return homes[0]
	}
	return os.Getenv("JAVA_HOME")
}

func onLoopback(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}

func start(t testing.TB, name, tool string, c Catalog) *Reader {
	t.Helper()
	cmd := command(t, tool, "read_"+strings.ToLower(name)+".py")
	if c.S3Endpoint == "" { // without one, a reader would ask Amazon for a table in S3
		u, _ := url.Parse(c.URI)
		if u != nil {
			c.S3Endpoint, c.S3AccessKey, c.S3SecretKey = u.Scheme+"://"+u.Host, "none", "none"
		}
	}
	if !onLoopback(c.URI) || !onLoopback(c.S3Endpoint) {
		t.Fatalf("the catalog %q or the S3 endpoint %q is not on loopback", c.URI, c.S3Endpoint)
	}
	r := &Reader{Name: name, log: filepath.Join(cmd.Dir, "output")}
	log, logErr := os.Create(r.log)
	input, inputErr := cmd.StdinPipe()
	output, childOutput, pipeErr := os.Pipe()
	if err := errors.Join(logErr, inputErr, pipeErr); err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = childOutput, log
	if err := errors.Join(cmd.Start(), childOutput.Close(), log.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = input.Close() // a reader ends with its input, and Spark's JVM with the reader
		kill := time.AfterFunc(stopLimit, func() { _ = cmd.Process.Kill() })
		defer kill.Stop()
		_ = cmd.Wait()
		_ = output.Close()
	})
	r.requests, r.output, r.responses = json.NewEncoder(input), output, json.NewDecoder(output)
	if err := r.exchange(c, new(any)); err != nil {
		t.Fatal(err)
	}
	return r
}
