return {
  holdSeconds = 90,
  reservedBytes = 6144,
}
