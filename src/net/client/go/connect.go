// Connects to the embedded NATS servers with a key of `predastore client-key`.

package predastore

import (
	"cmp"
	"context"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
)

// ClientInboxPrefix is the only inbox prefix that a key of the role "client" may subscribe to.
const ClientInboxPrefix = "_INBOX_client"

// Config says how to reach the embedded servers.
type Config struct {
	URL         string // one or more, separated by commas
	KeyFile     string // the file that `predastore client-key` wrote
	CAFile      string // required if the servers use TLS
	InboxPrefix string // ClientInboxPrefix by default
	Options
}

// ConfigFromEnv reads the variables that `predastore client-key` prints.
func ConfigFromEnv() Config {
	return Config{
		URL:         os.Getenv("NATS_URL"),
		KeyFile:     os.Getenv("NATS_NKEY"),
		CAFile:      os.Getenv("NATS_CA"),
		InboxPrefix: os.Getenv("NATS_INBOX_PREFIX"),
		Options:     Options{AccountID: os.Getenv("PREDASTORE_ACCOUNT")},
	}
}

// localServerFirst begins with the server on this machine, because the near node can be used only through it.
func localServerFirst(options *nats.Options) error {
	own := ownServers(options.Servers)
	if len(own) == 1 && !options.NoRandomize {
		options.Servers = append(own, slices.DeleteFunc(options.Servers, isOnThisMachine)...)
		options.NoRandomize = true
	}
	return nil
}

func ownServers(servers []string) []string {
	return slices.DeleteFunc(slices.Clone(servers), func(server string) bool { return !isOnThisMachine(server) })
}

// isOnThisMachine does not resolve host names.
func isOnThisMachine(server string) bool {
	host := hostOf(server).Hostname()
	addresses, _ := net.InterfaceAddrs() // without them, any server is used
	isOwn := func(address net.Addr) bool { return strings.HasPrefix(address.String(), host+"/") }
	return host == "localhost" || net.ParseIP(host).IsLoopback() || slices.ContainsFunc(addresses, isOwn)
}

// Connect returns a client with a connection of its own, which reconnects until Close.
func Connect(ctx context.Context, config Config, more ...nats.Option) (*Client, error) {
	if config.URL == "" || config.KeyFile == "" {
		return nil, invalid("URL and KeyFile are required: `predastore client-key FILE` prints NATS_URL and NATS_NKEY")
	}
	options := []nats.Option{
		nats.Name("predastore-go"),
		nats.CustomInboxPrefix(cmp.Or(config.InboxPrefix, ClientInboxPrefix)),
		nats.MaxReconnects(-1),
		// Otherwise two refusals by the home server close the connection, although the others accept it.
		nats.IgnoreAuthErrorAbort(),
		nats.Timeout(replyTimeout),
	}
	if config.CAFile != "" {
		trust, err := trustFile(config.CAFile)
		if err != nil {
			return nil, err
		}
		options = append(options, trust)
	}
	key, err := nats.NkeyOptionFromSeed(config.KeyFile)
	if err != nil {
		return nil, local("ValidationError", "the key file cannot be read", err)
	}
	options = append(options, key)
	conn, err := nats.Connect(config.URL, append(append(options, more...), localServerFirst, Failover())...)
	if err != nil {
		return nil, local("ServiceUnavailable", "no NATS server accepted the connection", err)
	}
	client, err := New(ctx, conn, config.Options)
	if err != nil {
		conn.Close()
		return nil, err
	}
	client.ownsConn, client.inbox.isEmbedded, client.home = true, true, homeOf(conn)
	return client, nil
}
