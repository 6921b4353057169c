package connectworker

import (
	"bytes"
	_ "embed" // the launcher
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// The classes of the FileStream connectors.
const (
	FileSource = "org.apache.kafka.connect.file.FileStreamSourceConnector"
	FileSink   = "org.apache.kafka.connect.file.FileStreamSinkConnector"
)

// limit is how long a worker may take to be ready, or to answer; generous, because the machine may be busy.
const limit = 3 * time.Minute

//go:embed Worker.java
var launcher []byte

// properties takes the address of the broker, that of the worker, and the folder of plugins. Plugins are found without scanning
// all classes.
const properties = `bootstrap.servers=%s
listeners=http://%s
plugin.path=%s
group.id=apache-connect
config.storage.topic=apache-connect-configs
offset.storage.topic=apache-connect-offsets
status.storage.topic=apache-connect-status
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
offset.storage.partitions=2
status.storage.partitions=2
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
plugin.discovery=service_load
`

// Worker is a running worker.
type Worker struct {
	// HTTP is the address of its REST API.
	HTTP string
	*kafkaserver.Java

	dir string
}

// Installed returns the class path of a worker and the folder of its plugins. Errors: kafkaserver.ErrMissing.
func Installed() (jars, plugins string, err error) {
	if jars, err = kafkaserver.Jars("connect", "4.4.0"); err != nil {
		return "", "", err
	}
	file, err := kafkaserver.Jars("connect-file", "4.3.1")
	return jars, filepath.Dir(filepath.Dir(file)), err
}

// Launch starts a worker against a single broker and waits until it is healthy; the caller stops it. The Version of the options
// is ignored. Errors: kafkaserver.ErrMissing, or one that includes the worker's log.
func Launch(kafka string, o kafkaserver.Options) (*Worker, error) {
	jars, plugins, err := Installed()
	if err != nil {
		return nil, err
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	w := &Worker{HTTP: free.Addr().String()}
	_ = free.Close() // no client has connected
	if w.dir, err = os.MkdirTemp(o.Dir, "millstream-connect-"); err != nil {
		return nil, err
	}
	settings := append(fmt.Appendf(nil, properties, kafka, w.HTTP, plugins), strings.Join(o.Properties, "\n")...)
	if w.Java, err = kafkaserver.StartJava(w.dir, "Worker", launcher, settings, jars, o); err == nil {
		err = w.await()
	}
	if err != nil {
		err = fmt.Errorf("start Apache Kafka Connect: %w\n%s", err, w.Log())
		w.Stop()
		return nil, err
	}
	return w, nil
}

func (w *Worker) await() error {
	deadline := time.After(limit)
	for {
		_, err := Call(w.HTTP, http.MethodGet, "/health", nil)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-w.Ended():
			return errors.New("it ended before it was ready")
		case <-deadline:
			return fmt.Errorf("it was not ready within %s: %w", limit, err)
		}
	}
}

// Stop ends the process, waits for its end and removes its folder. It is idempotent.
func (w *Worker) Stop() {
	if w.Java != nil {
		w.Kill()
	}
	_ = os.RemoveAll(w.dir)
}

// Log is the last warnings and errors that the worker has logged.
func (w *Worker) Log() string {
	text, _ := os.ReadFile(filepath.Join(w.dir, "log")) // a missing log reads as empty
	return string(text[max(0, len(text)-16<<10):])
}

// Create makes a connector through the REST API at an address: that of a Worker, or the HTTP listener of a node.
func Create(address, name string, config map[string]string) error {
	_, err := Call(address, http.MethodPut, "/connectors/"+name+"/config", config)
	return err
}

// Call calls the REST API at an address, with settings as the body unless they are nil. An unsuccessful response is an error.
func Call(address, method, path string, settings map[string]string) ([]byte, error) {
	var body []byte
	if settings != nil {
		body, _ = json.Marshal(settings) // strings cannot fail
	}
	request, err := http.NewRequest(method, "http://"+address+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Timeout: limit}).Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // it has been read
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s %s", method, path, response.Status, answer)
	}
	return answer, err
}
