package protocols

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"heraldlb.io/herald/e2etest/wait"
)

const (
	// batchSize is how many sessions of each kind open before each event.
	batchSize = 4
	// askInterval is the time between two requests of a client.
	askInterval = 500 * time.Millisecond
	// stallLimit is how long a client may be without an answer. It allows for a busy machine. WireGuard would repair a session with a
	// new handshake after 15 s, and must not get that far.
	stallLimit = 3 * time.Second
)

// session is one process of a client. It never reconnects.
type session struct {
	name string
	log  string // the file with the client's standard error
	stop context.CancelFunc
	// mayPause is set for DNS. A busy machine can take seconds to start the process for a query, and a lost query ends the client.
	mayPause bool

	mu       sync.Mutex
	first    string    // the first answer
	answered time.Time // when the last answer came
	longest  time.Duration
	broken   error
}

// multiplyClients gives the hosts of the clients more source addresses.
func (c *cluster) multiplyClients() {
	for _, host := range c.clients {
		own := c.Lab.Host(host).IPv4.String()
		args := c.scripts.args("addresses", own[:strings.LastIndexByte(own, '.')], c.network.String())
		if out, err := c.Lab.Command(c.Context(), host, "sh", args...).CombinedOutput(); err != nil {
			c.Fatalf("add addresses to %s: %v: %s", host, err, out)
		}
	}
}

// openBatch adds sessions of each kind of traffic to those that are held. It returns when each has its first answer. Sessions of one
// kind open one after the other, because the server for DTLS confuses clients that begin at the same time.
func (c *cluster) openBatch(batch int, held map[string][]*session) {
	for n := range batchSize {
		var opening []*session
		for _, tr := range c.traffic {
			if n != batch%batchSize && tr.name == dns.name {
				continue // its client starts a process for each query
			}
			s := c.startSession(tr, batch*batchSize+n+1)
			opening, held[tr.name] = append(opening, s), append(held[tr.name], s)
		}
		for _, s := range opening {
			wait.Within(c, wait.Patience, func(context.Context) error { return s.opened() })
		}
	}
}

// startSession starts a client. Its number selects its host.
func (c *cluster) startSession(tr traffic, number int) *session {
	host := c.clients[number%len(c.clients)]
	ctx, stop := context.WithCancel(c.Context())
	s := &session{name: fmt.Sprintf("%s %d on %s", tr.name, number, host), stop: stop, mayPause: tr.name == dns.name}
	s.log = filepath.Join(c.scripts.dir, s.name+".log")
	log, err := os.Create(s.log)
	check(c, err)
	defer log.Close()

	client := c.Lab.Command(ctx, host, "sh", c.scripts.args(tr.name, "client")...)
	client.Env = append(client.Env, c.scripts.env...)
	client.Env = append(client.Env, fmt.Sprint("ADDRESS=", tr.address(c.network)), fmt.Sprint("SESSION=", number))
	client.Stderr = log
	requests, err := client.StdinPipe()
	check(c, err)
	answers, err := client.StdoutPipe()
	check(c, err)
	check(c, client.Start())
	go ask(requests)
	go func() {
		for lines := bufio.NewScanner(answers); lines.Scan(); {
			s.recordAnswer(lines.Text())
		}
		s.recordEnd(client.Wait())
	}()
	return s
}

// ask writes lines until the client has ended.
func ask(client io.Writer) {
	for err := error(nil); err == nil; time.Sleep(askInterval) {
		_, err = fmt.Fprintln(client)
	}
}

func (s *session) recordAnswer(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first == "" {
		s.first, s.answered = line, time.Now()
	}
	s.measureSilence()
	s.answered = time.Now()
	if line != s.first {
		s.fail(fmt.Errorf("the answer has changed to %q", line))
	}
}

func (s *session) recordEnd(status error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail(fmt.Errorf("the client has ended (%v)", status))
}

// measureSilence is called with the lock held.
func (s *session) measureSilence() {
	silence := time.Since(s.answered)
	s.longest = max(s.longest, silence)
	if silence > stallLimit && !s.mayPause {
		s.fail(fmt.Errorf("no answer for %.1f s after %s", silence.Seconds(), s.answered.Format(timeOfDay)))
	}
}

// timeOfDay is the format of times that readers look for in the speakers' logs.
const timeOfDay = "15:04:05.000"

// fail records the first reason why the session is broken. It is called with the lock held.
func (s *session) fail(reason error) {
	if s.broken == nil {
		s.broken = fmt.Errorf("at %s: %w", time.Now().Format(timeOfDay), reason)
	}
}

// opened returns an error until the first answer has come.
func (s *session) opened() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first == "" {
		return s.describe(errors.Join(errors.New("no answer"), s.broken))
	}
	return nil
}

// verdict returns the longest time without an answer since the last verdict. The error says why the session is broken.
func (s *session) verdict() (longest time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.measureSilence()
	longest, s.longest = s.longest, 0
	if s.broken != nil {
		err = s.describe(s.broken)
	}
	return longest, err
}

func (s *session) describe(problem error) error {
	log, _ := os.ReadFile(s.log) // it only helps to explain
	return fmt.Errorf("session %s (%s): %w %s", s.name, s.first, problem, strings.Join(strings.Fields(string(log)), " "))
}
