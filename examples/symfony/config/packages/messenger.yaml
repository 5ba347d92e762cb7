framework:
  messenger:
    transports:
      async:
        dsn: sqs://localhost:8080/invoices?sslmode=disable
        options:
          access_key: "%env(AWS_ACCESS_KEY_ID)%"
          secret_key: "%env(AWS_SECRET_ACCESS_KEY)%"
    routing:
      App\SendInvoice: async
