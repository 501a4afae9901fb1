// Command http3 is quic-go's client for HTTP/3. Debian's curl lacks that protocol. It is the main package of the module in
// http3.mod.
//
//	http3 CERTIFICATE URL
//
// For each line of its input, it requests the URL and prints the body as a line. All requests use one connection: the program
// ends when that fails.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: http3 CERTIFICATE URL")
	}
	if err := run(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(certificate, url string) error {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	trusted, err := os.ReadFile(certificate)
	if err != nil {
		return err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), NextProtos: []string{http3.NextProtoH3}}
	config.RootCAs.AppendCertsFromPEM(trusted)
	conn, err := quic.DialAddr(context.Background(), request.URL.Host, config, nil)
	if err != nil {
		return err
	}
	client := new(http3.Transport).NewClientConn(conn)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		response, err := client.RoundTrip(request)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil {
			return err
		}
		fmt.Printf("%s\n", body)
	}
	return conn.CloseWithError(quic.ApplicationErrorCode(http3.ErrCodeNoError), "")
}
